package send

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// AgentWarning tells the author of a message or a post which of the own agents that it is for will
// not get it now. It returns "" if there is none.
func (s *Sender) AgentWarning(ctx context.Context, out core.Outgoing) string {
	var warnings []string
	add := func(name string, state agents.State) {
		switch state {
		case agents.Stopped:
			warnings = append(warnings, "the agent +"+name+" is not running; the message waits until it next runs")
		case agents.Suspended:
			warnings = append(warnings, "the agent +"+name+" is suspended; the message waits until it continues")
		case agents.Overdue:
			warnings = append(warnings, "the agent +"+name+" is running, but has not read the message")
		case agents.Confined:
			warnings = append(warnings, "the agent +"+name+" cannot read this message with its token, which is confined to another conversation",
				"the message is stored, and the agent gets it if it runs on this machine without a token", s.howToReach(ctx, name))
		}
	}
	if s.isOwn(out.To) {
		add(s.Agents().StateOf(ctx, agents.Mail{Peer: out.To, MessageID: out.MessageID}))
	} else if text := room.TextOf(out.Type, out.Body); room.IsWhole(out) && strings.Contains(text, "+") {
		id, _ := room.ParseAddress(out.To)
		in, _, _ := s.Rooms().Find(context.WithoutCancel(ctx), id) // the result is only advice
		for _, m := range in.MentionsOfAuthor(text).Found {
			names := m.Spellings()
			i := slices.IndexFunc(names, func(name string) bool { return s.isOwn(m.Member.ACEID) && s.Agents().Knows(ctx, name) })
			if i >= 0 && names[i] != s.Agent(ctx).Name() {
				add(names[i], s.Agents().StateIn(ctx, names[i], out.To))
			}
		}
	}
	return strings.Join(warnings, "; ")
}

// howToReach says how an agent whose tokens are confined can be given a message.
func (s *Sender) howToReach(ctx context.Context, agent string) string {
	for _, conversation := range s.Agents().Conversations(agent) {
		id, isRoom := room.ParseAddress(conversation)
		if !isRoom {
			continue
		}
		in, _, _ := s.Rooms().Find(context.WithoutCancel(ctx), id) // the last line is advice too
		for _, m := range in.Present() {
			if s.isOwn(m.ACEID) {
				return termtext.Line(fmt.Sprintf("to reach it, write @%s+%s in a post to the room %s", m.Name, agent, in.Name))
			}
		}
	}
	return "to get this message, it needs a token that the owner has created without --only"
}

// WriterOf returns the program that wrote a result of [Sender.Send]. It is zero after a failure.
func (s *Sender) WriterOf(ctx context.Context, out core.Outgoing) (w store.Writer) {
	ctx = context.WithoutCancel(ctx)
	if s.BypassedOutbox(out) {
		m, _ := s.Mailbox().FindReceived(ctx, out.MessageID, out.To)
		return m.Writer
	}
	_ = s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		w, err = tx.WriterOfOutgoing(out.MessageID)
		return err
	})
	return w
}

// KeyWarning tells the caller that its idempotency key has returned the message of another writer.
// It returns "" for the caller's own message.
func (s *Sender) KeyWarning(ctx context.Context, out core.Outgoing) string {
	w, agent := s.WriterOf(ctx, out), s.Agent(ctx).Name()
	if w.Agent == agent && (agent != "" || w.Token == agents.TokenOf(ctx)) {
		return ""
	}
	name := w.String()
	if name == "" {
		name = "the owner or a program without a name"
	}
	return fmt.Sprintf("nothing new was queued, because %s has already used this idempotency key for the message %s; a message of your own needs another key", name, out.MessageID)
}

func (s *Sender) warnIf(warning string) {
	if warning != "" {
		s.app.Warn("%s", warning)
	}
}
