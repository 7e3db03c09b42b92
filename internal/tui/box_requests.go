package tui

import (
	"cmp"
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

func requestsBox() *box {
	return &box{
		name: "Requests", empty: "No contact requests.", list: listRequests,
		count: func(t mailbox.Counts) int { return t.Requests }, urgent: true,
	}
}

func listRequests(ctx context.Context, s *app.Session, _ mailbox.Query) ([]entry, bool, error) {
	requests, err := fromEndpoint(ctx, s, (*core.Endpoint).Requests)
	if err != nil {
		return nil, false, err
	}
	namings := map[string]peers.Naming{}
	for _, r := range requests {
		if namings[r.From], err = peers.Of(s).FindNaming(ctx, r.From); err != nil {
			return nil, false, err
		}
	}
	entries, err := withPeers(ctx, s, requests,
		func(r core.ContactRequest) string { return r.From },
		func(r core.ContactRequest, p mailbox.Peer) entry { return request{r, p, namings[r.From]} })
	invitations, failed := listInvitations(ctx, s)
	return append(entries, invitations...), false, cmp.Or(err, failed)
}

// request is a contact request that waits for the user (05#flow step 2).
type request struct {
	core.ContactRequest
	peer   mailbox.Peer
	naming peers.Naming
}

func (q request) id() string { return q.From }

func (q request) row() row {
	r := row{title: q.peer.Name(), at: q.ReceivedAt, preview: draw.Text(theme.Claim, oneLine(q.Note)), attention: true}
	if q.Damaged {
		r.state = draw.Text(theme.Bad, "✗ damaged")
	}
	return r
}

func (q request) read(ctx context.Context, s *app.Session, r readRequest) (page, error) {
	p, err := peers.Of(s).Profile(ctx, q.From)
	doc := draw.Paragraph(theme.Warn, "! This peer asks to exchange messages.")
	if q.Damaged {
		doc = draw.Paragraph(theme.Bad, "✗ The stored request is damaged. Ask the peer to send it again.")
	}
	if q.naming.Name != "" {
		doc.Gap().Text(theme.Warn, q.naming.Describe())
	}
	doc.Gap().Field("Profile", theme.Plain, q.Profile).Field("Expires", theme.Plain, longTime(q.ExpiresAt, r.now))
	return page{title: peerTitle(p.Names, ""), doc: doc.Append(profileDoc(p, r.now))}, err
}

func (q request) actions(m *model) []action {
	decide := func(command keymap.Command, title, success string, run job) action {
		verb := string(command)
		op := operation{run: run, success: success, cli: []string{"contact", verb, peerArgument(q.peer)}}
		return action{command, verb, func() {
			m.showProfile(q.peer, func(doc *draw.Doc) *widget.TextDialog {
				if command == keymap.Accept && q.naming.Conflict != nil { // the dialog replaces doc once the card is fetched
					return m.ask(title, verb, doc, func() {
						m.confirm("Move the name?", "move", draw.Paragraph(theme.Warn, q.naming.Describe()), op)
					})
				}
				return m.confirm(title, verb, doc, op)
			})
		}}
	}
	actions := append([]action{
		decide(keymap.Accept, "Accept this contact request?", "Accepted. You can now write to each other.",
			func(ctx context.Context, s *app.Session) error { return errOf(q.naming.Accept(ctx, peers.Of(s))) }),
		decide(keymap.Reject, "Reject this contact request?", "Rejected the request.",
			func(ctx context.Context, s *app.Session) error { return peers.Of(s).RejectRequest(ctx, q.From) }),
	}, m.peerActions(q.peer)...)
	return withLabels(actions, map[keymap.Command]string{keymap.Safety: "card", keymap.Block: "block"})
}
