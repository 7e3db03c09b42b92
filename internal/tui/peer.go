package tui

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// peerActions returns what applies to any entry that has a peer.
func (m *model) peerActions(p mailbox.Peer) []action {
	if roomIDOf(p) != "" {
		return m.roomActions(p)
	}
	return []action{
		{keymap.NewThread, "", func() { m.openComposer(conversationWith(p, suite.NewMessageID())) }},
		{keymap.Quote, "", func() { m.askForQuote(p) }},
		{keymap.Task, "", func() { m.inviteToTask(p) }},
		{keymap.Safety, "", func() {
			m.showProfile(p, func(doc *draw.Doc) *widget.TextDialog { return m.inform(p.Name(), doc) })
		}},
		{keymap.Name, "", func() { m.rename(p) }},
		{keymap.Block, "", func() { m.withProfile(p, m.toggleBlock) }},
		{keymap.Erase, "", func() { m.erase(p) }},
		{keymap.Copy, "", func() { m.copyID(p.ID) }},
	}
}

// peerArgument names a peer on a command line.
func peerArgument(p mailbox.Peer) string { return cmp.Or(p.Petname, p.Handle, p.ID) }

func (m *model) withProfile(peer mailbox.Peer, then func(peers.Profile)) {
	var p peers.Profile
	m.await(func(ctx context.Context, s *app.Session) (err error) {
		p, err = peers.Of(s).Profile(ctx, peer.ID)
		return err
	}, func() { then(p) })
}

// showProfile opens a dialog with what is stored about a peer. A missing card is
// fetched and added while the dialog is open.
func (m *model) showProfile(peer mailbox.Peer, open func(*draw.Doc) *widget.TextDialog) {
	m.withProfile(peer, func(stored peers.Profile) {
		doc := profileDoc(stored, m.now())
		if stored.Card != nil && (stored.Card.Handle == "" || stored.Names.Handle != "") {
			open(doc)
			return
		}
		n := open(new(draw.Doc).Append(doc).Gap().Text(theme.Muted, "Fetching the card…"))
		n.Loading = true
		var fetched peers.Profile
		m.start(func(ctx context.Context, s *app.Session) (err error) {
			fetched, err = peers.Of(s).FetchProfile(ctx, peer.ID)
			return err
		}, func(err error) {
			n.Loading = false
			if err != nil {
				n.SetDoc(doc.Gap().Text(theme.Warn, "! The card could not be fetched: "+err.Error()))
				return
			}
			n.SetDoc(profileDoc(fetched, m.now()))
		})
	})
}

// learnHandles looks up the admitted peers in the list that have no name, one at a
// time and once each. A peer that was accepted automatically has only an ID.
func (m *model) learnHandles() {
	i := slices.IndexFunc(m.list.entries, func(e entry) bool {
		c, ok := e.(conversation)
		return ok && c.Peer.Petname == "" && c.Peer.Handle == "" && !m.lookedUp[c.Peer.ID]
	})
	if i < 0 || m.link.state != live {
		return
	}
	id := m.list.entries[i].(conversation).Peer.ID
	m.load(&m.handleLoader, nil, func(ctx context.Context, s *app.Session) error {
		if p, err := peers.Of(s).Profile(ctx, id); err != nil || p.State != admitted {
			return err
		}
		return errOf(peers.Of(s).FetchProfile(ctx, id))
	}, func(error) { // after a failure the list keeps showing the ID
		m.lookedUp[id] = true
		m.learnHandles()
	})
}

// profileDoc shows what is verified about a peer, and below it what the peer claims.
func profileDoc(p peers.Profile, now time.Time) *draw.Doc {
	doc := new(draw.Doc).
		Field("Petname", theme.Peer, p.Names.Petname).
		Field("Handle", theme.Plain, p.Names.Handle).
		Field("ACE ID", theme.Plain, p.Names.ID).
		Field("Contact", theme.Plain, p.State)
	addPeerWarnings(doc, p, now)
	addSafetyWords(doc, p.SafetyWords, "Compare them with the peer's own over another channel.")
	claims, hasNote := new(draw.Doc), p.Request != nil && p.Request.Note != ""
	if hasNote {
		claims.Field("Note", theme.Claim, p.Request.Note)
	}
	if p.DisplayName != "" && !hasNote {
		claims.Field("Name", theme.Claim, p.DisplayName)
	}
	hasCard := p.Card != nil && len(p.Card.Card.Description)+len(p.Card.Card.Tags)+len(p.Card.Pay) > 0
	if hasCard {
		claims.Field("About", theme.Claim, p.Card.Card.Description).
			Field("Tags", theme.Claim, strings.Join(p.Card.Card.Tags, ", ")).
			Field("Accounts", theme.Claim, strings.Join(p.Card.Pay, "\n"))
	}
	if hasNote || hasCard || p.DisplayName != "" {
		doc.Gap().Rule(untrusted).Quote(theme.Peer, claims)
	}
	return doc
}

func addSafetyWords(doc *draw.Doc, words []string, advice string) {
	if half := len(words) / 2; half > 0 {
		text := strings.Join(words[:half], " ") + "\n" + strings.Join(words[half:], " ")
		doc.Gap().Rule("safety words").Text(theme.Title, text).Text(theme.Muted, advice)
	}
}

// addPeerWarnings reports what stops a message to the peer, and a change of the peer's keys (01#pinning).
func addPeerWarnings(doc *draw.Doc, p peers.Profile, now time.Time) {
	switch p.Access.Reason {
	case access.NoContact, access.RequestWaiting: // the dialogs for a request follow
	case access.Blocked:
		doc.Gap().Text(theme.Bad, "✗ You have blocked this peer.")
	default:
		if p.Advice != "" {
			doc.Gap().Text(theme.Warn, "! "+view.Capitalize(p.Advice))
		}
	}
	switch at := shortTime(p.KeyChange.At, now); p.KeyChange.Event {
	case audit.PinExtended:
		doc.Gap().Text(theme.Muted, "· The peer renewed its keys ("+at+"), so its safety words changed.")
	case audit.PinRecovered:
		doc.Gap().Text(theme.Warn, "! The peer recovered its identity ("+at+"). Its earlier keys may have been stolen. Compare the safety words again.")
	case audit.PinConflict:
		doc.Gap().Text(theme.Bad, "✗ A conflicting key log for this peer was refused ("+at+"). Compare the safety words over another channel before you write.")
	}
}

func (m *model) rename(p mailbox.Peer) {
	f := &widget.Form{Title: "Name " + p.Name(), Verb: "save", Intro: draw.Paragraph(theme.Muted, "Only you see a petname. Leave it empty to remove it.")}
	f.Submit = func(values []string) bool {
		name := strings.TrimSpace(values[0])
		m.perform(operation{
			form: f, success: "Saved.", cli: []string{"contact name", peerArgument(p), cmp.Or(name, "--remove")},
			run: func(ctx context.Context, s *app.Session) error {
				return s.Use(func(*core.Endpoint) error { return peers.Of(s).SetPetname(ctx, p.ID, name) })
			},
		})
		return false
	}
	m.openDialog(f.Add("Petname", p.Petname, ""))
}

func (m *model) toggleBlock(p peers.Profile) {
	name, id := p.Names.Name(), p.Names.ID
	if p.State == blocked {
		m.confirm("Unblock "+name+"?", "unblock", draw.Paragraph(theme.Plain, "The peer can then ask for contact again."), operation{
			success: "Unblocked " + name + ".", cli: []string{"contact unblock", peerArgument(p.Names)},
			run: endpointJob((*core.Endpoint).Unblock, id),
		})
		return
	}
	m.confirmTyped("Block "+name+"?", "block", "Messages and requests from this peer will be refused. You can unblock it in Contacts.", operation{
		success: "Blocked " + name + ".", cli: []string{"contact block", peerArgument(p.Names)},
		run: func(ctx context.Context, s *app.Session) error { return errOf(peers.Of(s).Block(ctx, id)) },
	})
}
