package tui

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// showDetails shows a message's IDs, timeline and JSON, and the state of its peer.
func (m *model) showDetails(msg mailbox.Message) {
	var (
		events []core.TraceEvent
		peer   peers.Profile
	)
	m.await(func(ctx context.Context, s *app.Session) (err error) {
		if events, err = news.NewReader(s).Timeline(ctx, msg); err == nil && len(msg.Copies) == 0 {
			peer, err = peers.Of(s).Profile(ctx, msg.Peer.ID)
		}
		return err
	}, func() {
		doc := new(draw.Doc).
			Field("Post", theme.Plain, msg.PostID).
			Field("Message", theme.Plain, msg.MessageID).
			Field("Type", theme.Plain, msg.Type).
			Field("Thread", theme.Claim, msg.ThreadID).
			Field("Room", theme.Plain, msg.Room.Name).
			Field("State", theme.Plain, words(msg.State)).
			Field("Peer", theme.Plain, msg.Peer.ID).
			Field("Permit ends", theme.Plain, longTime(peer.HeldPermit, m.now()))
		for _, c := range msg.Copies {
			doc.Row(draw.Text(theme.Peer, c.To.Name()), stateLabel(c.State))
		}
		if peer.Log != nil {
			doc.Field("Key log", theme.Plain, plural(len(peer.Log.Events()), "event")+", verified "+longTime(peer.PinnedAt, m.now()))
		}
		title, bar := untrusted, theme.Peer
		if msg.Outgoing {
			title, bar = "body", theme.Title
		}
		doc.Gap().Append(timelineDoc(events, m.now())).Gap().Rule(title)
		m.inform("Message details", doc.Quote(bar, draw.Paragraph(theme.Content, indentJSON(msg.Body))))
	})
}

func timelineDoc(events []core.TraceEvent, now time.Time) *draw.Doc {
	doc := new(draw.Doc).Rule("timeline")
	if len(events) == 0 {
		return doc.Text(theme.Muted, "The timeline is no longer stored.")
	}
	day := now.Format(time.DateOnly)
	for _, e := range events {
		at := time.Unix(e.At, 0).In(now.Location())
		if date := at.Format(time.DateOnly); date != day {
			day = date
			doc.Text(theme.Muted, date)
		}
		role, text := describeEvent(e, now)
		doc.Field(at.Format(time.TimeOnly), role, text)
	}
	if next := events[len(events)-1].NextAttemptAt; next != 0 {
		doc.Field("next", theme.Muted, "attempt at "+longTime(next, now))
	}
	return doc
}

// describeCustodian has no tick, because a confirmation settles nothing (custody#invariants).
func describeCustodian(c core.Custodian, now time.Time) string {
	name := mailbox.Peer{ID: c.ACEID, Petname: c.Name}.Name()
	return "· " + name + " accepted a copy until " + longTime(c.ExpiresAt, now) + "; it may be dropped and is not a delivery"
}

func describeEvent(e core.TraceEvent, now time.Time) (theme.Role, string) {
	text := words(e.Event)
	if e.Event == core.TraceAttempt {
		text = fmt.Sprint("attempt ", e.Attempt)
	}
	if e.Event == core.TraceHeld {
		text = "held for approval"
	}
	if e.Event == delivery.ReasonApprovalExpired {
		text = "approval overdue"
	}
	switch failure := cmp.Or(e.RemoteCode, e.Code, e.Reason); {
	case failure != "":
		return theme.Warn, "✗ " + text + ": " + failure
	case e.Event == core.StateDelivered:
		return theme.Good, "✓ delivered, with a signed receipt"
	case e.Relay != "":
		return theme.Plain, "→ " + text + ": accepted by " + wire.RelayHost(e.Relay)
	case e.Event == core.TraceCustody:
		return theme.Plain, describeCustodian(e.Custodian, now)
	case e.Event == core.TraceAttempt:
		return theme.Plain, "→ " + text + ": over the mesh"
	case e.Count > 0:
		text += fmt.Sprintf(" (%d)", e.Count)
	}
	return theme.Plain, "· " + text
}
