package app

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
)

// checkType fails for a message type that the identity cannot send, because no
// profile has it that is enabled, before anything else is said of the message. What
// is of core goes on: the outbox says why it does not send it. Code:
// unsupported_schema.
func (r *SendRequest) checkType(id *Identity, known config.Vocabulary) error {
	if id == nil { // it is not clear yet which identity sends
		return nil
	}
	enabled, err := id.Settings.Enabled()
	if err != nil {
		return err
	}
	if _, ok := config.Vocabulary(enabled).MessageType(r.Type); ok || isCoreType(r.Type) {
		return nil
	}
	unknown := fault.New(fault.UnsupportedSchema, "message type %.80q is of no profile that %s has enabled", r.Type, id.Name)
	if msg, ok := known.MessageType(r.Type); ok {
		return apperr.Hintf(unknown, "ace profile install %s enables the profile", config.ShortType(msg.Profile))
	}
	if near := config.Nearest(r.Type, config.Vocabulary(enabled).TypeNames()); near != "" {
		return apperr.Hintf(unknown, "did you mean %s? ace profile install enables further profiles", near)
	}
	if near := config.Nearest(r.Type, known.TypeNames()); near != "" {
		msg, _ := known.MessageType(near)
		return apperr.Hintf(unknown, "did you mean %s? ace profile install %s enables its profile", near, config.ShortType(msg.Profile))
	}
	return apperr.Hintf(unknown, "ace profile list shows the types there are; ace profile install FILE enables a profile by its manifest")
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
		return apperr.Usagef("--thread is text of at most %d characters without control characters", wire.MaxThreadIDLength)
	case r.ThreadID != "" || !config.IsCommerce(r.Type):
		return nil
	case r.Type != commerce.RFQ:
		return apperr.Hintf(apperr.Usagef("%s belongs to a thread: give --thread", config.ShortType(r.Type)), "ace thread list shows them")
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
	if !config.IsCommerce(r.Type) || r.ExactBody || earlier.Type != r.Type {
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
func (s *Session) refer(ctx context.Context, r SendRequest) (wire.Value, error) {
	body := r.Body
	if !config.IsCommerce(r.Type) || r.ExactBody {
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
