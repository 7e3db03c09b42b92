package tui

import (
	"context"
	"fmt"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

func quarantineBox() *box {
	return &box{
		name: "Quarantine", list: listQuarantine,
		empty: "Nothing is in quarantine.\nMessages that your policy withholds and those that could not be processed appear here.",
		count: func(t mailbox.Counts) int { return t.Quarantine }, urgent: true,
	}
}

func listQuarantine(ctx context.Context, s *app.Session, _ mailbox.Query) ([]entry, bool, error) {
	messages, err := fromEndpoint(ctx, s, (*core.Endpoint).Withheld)
	if err != nil {
		return nil, false, err
	}
	packets, err := fromEndpoint(ctx, s, (*core.Endpoint).Quarantine)
	if err != nil {
		return nil, false, err
	}

	now := s.Endpoint().DeadlineClock()
	newWithheld := func(w core.Withheld, p mailbox.Peer) entry { return withheld{w.Number, mailbox.OfWithheld(w, p, now)} }
	entries, err := withPeers(ctx, s, messages, func(w core.Withheld) string { return w.From }, newWithheld)
	return append(entries, entriesOf(packets, func(q core.Quarantined) entry { return failedPacket{q} })...), false, err
}

// withheld is a message that the policy kept out of the inbox.
type withheld struct {
	number int64
	msg    mailbox.Message
}

func (w withheld) id() string { return fmt.Sprint(w.number) }

func (w withheld) row() row {
	r := messageRow(w.msg)
	r.state = draw.Text(theme.Warn, "! withheld")
	return r
}

func (w withheld) doc(now time.Time) *draw.Doc {
	return draw.Paragraph(theme.Warn, "! Your policy withheld this message. If you release it, handlers receive it too.").
		Gap().Rule(untrusted).Append(messageDoc(w.msg, now))
}

func (w withheld) read(_ context.Context, _ *app.Session, r readRequest) (page, error) {
	return page{title: peerTitle(w.msg.Peer, w.msg.ThreadID), doc: w.doc(r.now)}, nil
}

func (w withheld) actions(m *model) []action {
	release := func() {
		m.confirm("Release this message?", "release", w.doc(m.now()), operation{
			success: "Released to the inbox.", cli: []string{"quarantine release", w.id()},
			run: endpointJob((*core.Endpoint).Release, w.number),
		})
	}
	drop := m.dropAction(w.number, w.doc, (*core.Endpoint).DropWithheld)
	return append([]action{{keymap.Accept, "release", release}, drop}, m.peerActions(w.msg.Peer)...)
}

func (m *model) dropAction(number int64, doc func(time.Time) *draw.Doc, drop func(*core.Endpoint, context.Context, int64) error) action {
	return action{keymap.Reject, "delete", func() {
		m.confirm("Delete this permanently?", "delete", doc(m.now()), operation{
			success: "Deleted.", cli: []string{"quarantine drop", fmt.Sprint(number)},
			run: func(ctx context.Context, s *app.Session) error {
				return s.Use(func(e *core.Endpoint) error { return drop(e, ctx, number) })
			},
		})
	}}
}

// failedPacket is a packet that could not be processed. Its sender is only a claim,
// so it is not shown under a contact's name.
type failedPacket struct{ core.Quarantined }

func (p failedPacket) id() string { return fmt.Sprint("packet/", p.ID) }

func (p failedPacket) row() row {
	return row{title: fmt.Sprint("Unprocessed ", p.ID), at: p.At, preview: draw.Text(theme.Muted, p.Code), state: draw.Text(theme.Bad, "✗ failed")}
}

func (p failedPacket) doc(now time.Time) *draw.Doc {
	text := "! This message could not be processed. It is still encrypted and cannot be released."
	if p.Unreceipted {
		text = "! This message was processed, but its receipt could not be sent."
	}
	claims := new(draw.Doc).Field("From", theme.Claim, p.From).Field("Message", theme.Claim, p.MessageID)
	return draw.Paragraph(theme.Warn, text).Gap().
		Field("Failure", theme.Plain, p.Code).
		Field("Time", theme.Plain, longTime(p.At, now)).
		Field("Size", theme.Plain, plural(len(p.Packet), "byte")).
		Gap().Rule(untrusted).Quote(theme.Peer, claims)
}

func (p failedPacket) read(_ context.Context, _ *app.Session, r readRequest) (page, error) {
	return page{title: draw.Text(theme.Strong, p.row().title), doc: p.doc(r.now)}, nil
}

func (p failedPacket) actions(m *model) []action {
	return []action{m.dropAction(p.ID, p.doc, (*core.Endpoint).DropQuarantined)}
}
