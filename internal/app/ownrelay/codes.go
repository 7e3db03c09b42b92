package ownrelay

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

// Codes manages the registration codes of one endpoint's links. The relay records the link's
// ID with each code, so any process can compare the codes with the stored links.
type Codes struct {
	Endpoint *core.Endpoint
	// Socket returns the path of the relay's admin socket, or "".
	Socket func() string
	Now    func() int64
	Warn   func(format string, args ...any)
}

// noteFor is the note by which the relay's records of a link's code are found again.
func noteFor(linkID string) string { return "link " + linkID }

// privateHome is [Find] for a private relay with the URL home.
func (c Codes) privateHome(ctx context.Context, home string) *Relay {
	r := Find(ctx, c.Socket())
	if r != nil && (!r.Private || r.URL != home) {
		r.Close()
		return nil
	}
	return r
}

// IssuesAt reports whether [Codes.Create] can issue codes for the relay with the URL home.
func (c Codes) IssuesAt(ctx context.Context, home string) bool {
	r := c.privateHome(ctx, home)
	defer r.Close()
	return r != nil
}

// Request describes the link that [Codes.Create] is to make.
type Request struct {
	Home   string // the URL of the identity's home relay
	Places int
	Exists bool // Create will return an earlier link again
	Create func(context.Context, core.LinkOptions) (core.CreatedLink, error)
}

// Create makes a link. If the home relay is the user's private one and o has no code, the link
// gets a code that admits as many people as the link, and expires with it.
func (c Codes) Create(ctx context.Context, o core.LinkOptions, q Request) (made core.CreatedLink, err error) {
	if o.Code.Relay() != "" {
		return q.Create(ctx, o)
	}
	r := c.privateHome(ctx, q.Home)
	if r == nil {
		return q.Create(ctx, o)
	}
	defer r.Close()
	life := func() time.Duration { return time.Duration(made.ExpiresAt-c.Now()+1) * time.Second }
	if q.Exists { // its earlier copies must keep working, so it keeps its code
		if made, err = q.Create(ctx, o); err != nil {
			return made, err
		}
		if made.Link.Code.Relay() != "" {
			return made, r.extend(ctx, made.Pairing, life())
		}
	}
	o.Code = r.NewCode()
	if made, err = q.Create(ctx, o); err != nil {
		return made, err
	}
	if _, err = r.Admin.InviteSeveral(ctx, o.Code, q.Places, noteFor(made.ID), life()); err != nil {
		_, _ = c.Endpoint.CancelPairing(context.WithoutCancel(ctx), made.ID) // otherwise it expires unused
	}
	return made, apperr.DefaultHint(err, "the relay did not store the link's registration code; check ace relay status, and try again")
}

// extend makes the unused places of a link's code last as long as the link.
func (r *Relay) extend(ctx context.Context, link core.Pairing, life time.Duration) error {
	all, err := r.Admin.Invitations(ctx)
	for _, i := range all {
		if err == nil && i.Note == noteFor(link.ID) && i.UsedBy == nil && i.ExpiresAt < link.ExpiresAt {
			err = r.Admin.Extend(ctx, i, life)
		}
	}
	return err
}

// Hooks withdraws the codes of closed links in each turn, whichever process has closed them.
// A failure is a warning, because nothing else depends on it. The next turn tries again.
func (c Codes) Hooks() feature.Hooks {
	w := &withdrawer{Codes: c, settled: map[string]bool{}}
	w.Socket = sync.OnceValue(c.Socket)
	return feature.Hooks{Turn: func(ctx context.Context) error {
		err := w.withdraw(ctx)
		if err != nil && ctx.Err() == nil && !w.failing {
			c.Warn("the registration code of a closed link may still work: %v; see ace relay invite --list", err)
		}
		w.failing = err != nil
		return nil
	}}
}

// withdrawer needs no lock, because an endpoint runs one turn at a time.
type withdrawer struct {
	Codes
	settled map[string]bool // the IDs of closed links whose codes are known to be gone
	failing bool
}

// withdraw removes the unused places of each code whose link admits nobody else. One place
// stays for each holder whose pairing is unfinished and who has not registered.
func (w *withdrawer) withdraw(ctx context.Context) error {
	pairings, err := w.Endpoint.Pairings(ctx)
	closed := slices.DeleteFunc(slices.Clone(pairings), func(p core.Pairing) bool {
		return p.Joining || p.Link != "" || p.State == core.PairingWaiting || w.settled[p.ID]
	})
	if err != nil || len(closed) == 0 {
		return err
	}
	r := Find(ctx, w.Socket())
	if r == nil {
		return nil
	}
	defer r.Close()
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	all, err := r.Admin.Invitations(ctx)
	if err != nil {
		return err
	}
	for _, link := range closed {
		unused := slices.DeleteFunc(slices.Clone(all), func(i relayadmin.Invitation) bool { return i.Note != noteFor(link.ID) || i.UsedBy != nil })
		kept := 0
		for _, p := range pairings {
			if kept < len(unused) && (p.ID == link.ID || p.Link == link.ID) && p.Unfinished() && !r.knows(ctx, p.Peer) {
				kept++
			}
		}
		for _, i := range unused[kept:] {
			if err := r.uninvite(ctx, i.ID); err != nil {
				return fmt.Errorf("link %s: %w", link.ID, err)
			}
		}
		w.settled[link.ID] = kept == 0
	}
	return nil
}

// knows reports whether an identity has an account at the relay, and so needs no code.
func (r *Relay) knows(ctx context.Context, aceID string) bool {
	_, err := r.Admin.Identity(ctx, aceID)
	return err == nil
}

// uninvite also succeeds if another process has just withdrawn the invitation.
func (r *Relay) uninvite(ctx context.Context, id string) error {
	err := r.Admin.Uninvite(ctx, id)
	if err == nil {
		return nil
	}
	if all, failed := r.Admin.Invitations(ctx); failed == nil && !slices.ContainsFunc(all, func(i relayadmin.Invitation) bool { return i.ID == id }) {
		return nil
	}
	return err
}
