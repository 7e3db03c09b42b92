package cli

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// checkType fails for a message type that the identity cannot send, because no
// profile has it that is enabled, before anything else is said of the message. What
// is of core goes on: the outbox says why it does not send it. Code:
// unsupported_schema.
func (r *SendRequest) checkType(id *identity, known vocabulary) error {
	if id == nil { // it is not clear yet which identity sends
		return nil
	}
	enabled, err := id.settings.enabled()
	if err != nil {
		return err
	}
	if _, ok := vocabulary(enabled).messageType(r.Type); ok || isCoreType(r.Type) {
		return nil
	}
	unknown := fault.New(fault.UnsupportedSchema, "message type %.80q is of no profile that %s has enabled", r.Type, id.name)
	if msg, ok := known.messageType(r.Type); ok {
		return hintf(unknown, "ace profile install %s enables the profile", shortType(msg.Profile))
	}
	if near := nearest(r.Type, vocabulary(enabled).typeNames()); near != "" {
		return hintf(unknown, "did you mean %s? ace profile install enables further profiles", near)
	}
	if near := nearest(r.Type, known.typeNames()); near != "" {
		msg, _ := known.messageType(near)
		return hintf(unknown, "did you mean %s? ace profile install %s enables its profile", near, shortType(msg.Profile))
	}
	return hintf(unknown, "ace profile list shows the types there are; ace profile install FILE enables a profile by its manifest")
}

func isCoreType(messageType string) bool {
	for _, msg := range profile.OfficialByID(profile.CoreID).Messages {
		if msg.Type == messageType {
			return true
		}
	}
	return false
}

// checkThread completes the thread of a message: an rfq opens one of its own
// where none is given, and every other commerce message belongs to one.
func (r *SendRequest) checkThread() error {
	switch {
	case r.ThreadID != "" && !wire.IsThreadID(r.ThreadID):
		return usagef("--thread is text of at most %d characters without control characters", wire.MaxThreadIDLength)
	case r.ThreadID != "" || !isCommerce(r.Type):
		return nil
	case r.Type != commerce.RFQ:
		return hintf(usagef("%s belongs to a thread: give --thread", shortType(r.Type)), "ace thread list shows them")
	}
	r.ThreadID, r.opened = suite.NewMessageID(), true
	return nil
}

// repeats completes a message as the one was that was queued with the same
// --request-id: the thread that an rfq opened, and the reference that was added.
func (r *SendRequest) repeats(earlier core.Outgoing, body wire.Value) wire.Value {
	if r.opened && earlier.Type == r.Type {
		r.ThreadID = earlier.ThreadID
	}
	if !isCommerce(r.Type) || r.ExactBody || earlier.Type != r.Type {
		return body
	}
	member, _ := commerce.Reference(r.Type, profile.Thread{})
	held, has := earlier.Body.Get(member)
	if _, set := body.Get(member); set || !has {
		return body
	}
	return body.With(member, held)
}

// refer adds the reference to an earlier message of the thread that a commerce
// message has to carry, unless it is set. What the thread has no message for is
// left to the rule, which says what is wrong.
func (s *session) refer(ctx context.Context, r SendRequest) (wire.Value, error) {
	body := r.Body
	if !isCommerce(r.Type) || r.ExactBody {
		return body, nil
	}
	member, id, err := s.Endpoint().Reference(ctx, r.To, r.ThreadID, r.Type)
	if err != nil || member == "" {
		return body, err
	}
	if _, set := body.Get(member); set {
		return body, nil
	}
	return body.With(member, wire.NewString(id)), nil
}
