package view

import (
	"fmt"

	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// MaintainResult reports what one upkeep run did.
type MaintainResult struct {
	Published           bool    `json:"published"`  // a descriptor or a card record
	Registered          *string `json:"registered"` // null when no registration was needed
	Descriptor          bool    `json:"descriptor"`
	Card                bool    `json:"card"`
	DescriptorExpiresAt *int64  `json:"descriptor_expires_at"`
	KeyExpiresAt        *int64  `json:"key_expires_at"` // null for never
	BlocksSynced        int     `json:"blocks_synced"`
	PermitsSent         int     `json:"permits_sent"`
	Retried             int     `json:"retried"` // queued messages that a relay accepted
	Pruned              int64   `json:"pruned"`
	// ContactsAway counts the contacts that were due a renewal or news of a move, and are away.
	ContactsAway int `json:"contacts_away,omitempty"`
	// Withdrawn reports that the identity is unpublished, so upkeep skipped the relay.
	Withdrawn bool          `json:"withdrawn"`
	Errors    []UpkeepError `json:"errors"`
}

// UpkeepError is a step that failed. Peer is the affected peer, or null.
type UpkeepError struct {
	Step  string        `json:"step"`
	Peer  *string       `json:"peer"`
	Error apperr.Report `json:"error"`
}

// News returns one line for each thing that upkeep did.
func (r MaintainResult) News() (news []string) {
	if r.Withdrawn {
		news = append(news, "skipped the relay: the identity is unregistered until you run ace publish")
	}
	if r.Registered != nil {
		news = append(news, "registered at the relay ("+*r.Registered+")")
	}
	if r.Descriptor {
		news = append(news, "published your public keys")
	}
	if r.Card {
		news = append(news, "published the card")
	}
	for _, c := range []struct {
		n         int
		what, did string
	}{
		{r.BlocksSynced, "block decision", "registered at the relay"}, {r.PermitsSent, "contact", "renewed, which is routine"},
		{r.Retried, "queued message", "relayed"},
	} {
		if c.n > 0 {
			news = append(news, Count(c.n, c.what)+" "+c.did)
		}
	}
	return news
}

// Render writes what upkeep did and which steps failed.
func (r MaintainResult) Render(p *Page) {
	news := r.News()
	for _, line := range news {
		p.Line("%s", line)
	}
	if r.ContactsAway > 0 { // not in News, which a listener would repeat every hour
		p.Line("%s cannot be reached now; ace tries again later", Count(r.ContactsAway, "contact"))
	} else if news == nil && len(r.Errors) == 0 {
		p.Line("nothing was due")
	}
	last := ""
	for _, e := range r.Errors {
		p.Line("%s", e.Line(p))
		if e.Error.Hint != "" && e.Error.Hint != last {
			p.Line("  hint: %s", e.Error.Hint)
		}
		last = e.Error.Hint
	}
}

// Line describes the failure in one line.
func (e UpkeepError) Line(p *Page) string {
	about := ""
	if e.Peer != nil {
		about = " for " + p.Peer(*e.Peer, nil)
	}
	return fmt.Sprintf("failed: %s%s: %s (%s)", p.Topic(e.Step), about, e.Error.Message, e.Error.Code)
}
