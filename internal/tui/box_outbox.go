package tui

import (
	"cmp"
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/mailbox"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/keymap"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

func approvalsBox() *box {
	return &box{
		name: "Approvals", empty: "No message waits for your approval.", filters: true,
		list:  listOutgoing(core.StatePendingApproval),
		count: func(t mailbox.Counts) int { return t.Approvals }, urgent: true,
	}
}

func outboxBox() *box {
	return &box{
		name: "Outbox", empty: "You have not sent anything yet.", filters: true,
		list:  listOutgoing(core.StateQueued, core.StateRelayed, ""),
		count: func(t mailbox.Counts) int { return t.Outbox },
	}
}

// listOutgoing lists outgoing messages state by state. The state "" adds the rest.
func listOutgoing(states ...string) func(context.Context, *app.Session, mailbox.Query) ([]entry, bool, error) {
	return func(ctx context.Context, s *app.Session, q mailbox.Query) (entries []entry, more bool, err error) {
		listed, wanted := map[mailbox.Position]bool{}, q.Filter.State
		q.Filter.Sent, q.Filter.Folder = true, mailbox.All
		for _, state := range states {
			if q.Filter.State = cmp.Or(state, wanted); more || wanted != "" && q.Filter.State != wanted {
				continue
			}
			p, err := s.Messages(ctx, q)
			if err != nil {
				return nil, false, err
			}
			for _, msg := range p.Messages {
				if !listed[msg.Position] {
					entries, listed[msg.Position] = append(entries, outgoing{msg}), true
				}
			}
			more = p.Next != 0
		}
		return entries, more, nil
	}
}

// outgoing is a message of the outbox.
type outgoing struct{ mailbox.Message }

func (o outgoing) id() string { return o.MessageID }

func (o outgoing) row() row { return messageRow(o.Message) }

func (o outgoing) read(ctx context.Context, s *app.Session, r readRequest) (page, error) {
	events, err := s.Timeline(ctx, o.Message)
	doc := messageDoc(o.Message, r.now).Gap().Append(timelineDoc(events, r.now))
	return page{title: draw.Join(draw.Text(theme.Muted, "To "), peerTitle(o.Peer, o.ThreadID)), doc: doc}, err
}

func (o outgoing) actions(m *model) []action {
	return slices.Concat(m.messageActions(o.Message), conversationWith(o.Peer, o.ThreadID).writeActions(m), m.peerActions(o.Peer))
}

// messageActions returns the decisions that a message's state allows.
func (m *model) messageActions(msg mailbox.Message) (actions []action) {
	switch msg.State {
	case core.StatePendingApproval:
		actions = []action{{keymap.Accept, "approve", func() { m.approve(msg) }}, {keymap.Reject, "deny", func() { m.deny(msg) }}}
	case core.StateQueued, core.StateRelayed:
		actions = []action{{keymap.Retry, "retry", func() { m.retry(msg) }}, {keymap.Abandon, "abandon", func() { m.abandon(msg) }}}
	}
	return append(actions, action{keymap.Details, "details", func() { m.showDetails(msg) }})
}

func (m *model) approve(msg mailbox.Message) {
	var out core.Outgoing
	m.confirm("Send this to "+msg.Peer.Name()+"?", "approve", messageDoc(msg, m.now()), operation{
		success: "Approved.", cli: []string{"outbox approve", msg.MessageID},
		run:  outboxJob((*app.Session).Approve, msg.MessageID, &out),
		then: func() { m.attempt(out) },
	})
}

func (m *model) deny(msg mailbox.Message) {
	m.confirm("Deny this message to "+msg.Peer.Name()+"?", "deny", messageDoc(msg, m.now()), operation{
		success: "Denied. Nothing was sent.", cli: []string{"outbox deny", msg.MessageID},
		run: outboxJob((*app.Session).Deny, msg.MessageID, new(core.Outgoing)),
	})
}

func (m *model) retry(msg mailbox.Message) {
	m.perform(operation{
		success: "Retried.", cli: []string{"outbox retry", msg.MessageID},
		run: outboxJob((*app.Session).Retry, msg.MessageID, new(core.Outgoing)),
	})
}

func (m *model) abandon(msg mailbox.Message) {
	warning := "It will not be retried. If a relay already has it, it may still arrive.\n\n" + clip(summary(msg), 140)
	m.confirmTyped("Abandon this message to "+msg.Peer.Name()+"?", "abandon", warning, operation{
		success: "Stopped retrying.", cli: []string{"outbox abandon", msg.MessageID},
		run: endpointJob((*core.Endpoint).Abandon, msg.MessageID),
	})
}
