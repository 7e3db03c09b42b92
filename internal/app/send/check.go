package send

import (
	"errors"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// checkType fails if no enabled profile defines the message type. Core types pass,
// because the outbox rejects them with a more specific error. Code:
// unsupported_schema.
func (r *Request) checkType(id *app.Identity, known config.Vocabulary) error {
	if id == nil { // no identity is selected yet
		return nil
	}
	enabled, err := id.Settings.Enabled()
	if err != nil {
		return err
	}
	if _, ok := config.Vocabulary(enabled).MessageType(r.Type); ok || isCoreType(r.Type) {
		return nil
	}
	unknown := fault.New(fault.UnsupportedSchema, "message type %.80q is not in any profile that %s has enabled", r.Type, id.Name)
	if msg, ok := known.MessageType(r.Type); ok {
		return apperr.SetHint(unknown, "enable its profile: ace profile install %s", config.ShortType(msg.Profile))
	}
	if near := config.Nearest(r.Type, config.Vocabulary(enabled).TypeNames()); near != "" {
		return apperr.SetHint(unknown, "did you mean %s? ace profile install enables further profiles", near)
	}
	if near := config.Nearest(r.Type, known.TypeNames()); near != "" {
		msg, _ := known.MessageType(near)
		return apperr.SetHint(unknown, "did you mean %s? ace profile install %s enables its profile", near, config.ShortType(msg.Profile))
	}
	return apperr.SetHint(unknown, "see the available types with ace profile list, or add a profile with ace profile install FILE")
}

func isCoreType(messageType string) bool {
	for _, msg := range profile.OfficialByID(profile.CoreID).Messages {
		if msg.Type == messageType {
			return true
		}
	}
	return false
}

// threadError adds a hint if the message does not fit its commerce thread.
func threadError(err error, r Request) error {
	refused, ok := errors.AsType[*commerce.TransitionError](err)
	switch {
	case !ok:
		return err
	case refused.State == commerce.Idle:
		return apperr.SetHint(err, "you have no thread %q with this peer; see ace thread list", r.ThreadID)
	}
	return apperr.SetHint(err, "see whose turn it is: ace thread show %s --with %s", view.ShellQuote(r.ThreadID), r.To)
}

// chooseThread sets the thread of a reply or a question.
func (r *Request) chooseThread() {
	answered, _ := threadid.Parse(r.Answers.ThreadID)
	switch {
	case r.ThreadID != "":
	case app.NeedsThread(r.Type):
		if _, isPost := threadid.ParsePost(r.Answers.ThreadID); answered.ReplyTo == "" && !isPost { // a thread that only names a message holds no trade or task
			r.ThreadID = r.Answers.ThreadID
		}
	case r.Answers.MessageID != "":
		r.ThreadID = threadid.ForReply(r.Answers.MessageID, r.Answers.ThreadID)
		r.opened = r.ThreadID != r.Answers.ThreadID
	case r.Question:
		r.ThreadID, r.opened = threadid.NewQuestion(""), true
	}
}

// chooseFollowUp gives a question that names a thread one of its own, because the answers to
// two questions in one thread cannot be told apart. A trade or a task has turns instead.
func (r *Request) chooseFollowUp() error {
	if _, toRoom := room.ParseAddress(r.To); toRoom || !r.Question || r.ThreadID == "" || r.opened || app.NeedsThread(r.Type) {
		return nil
	}
	followUp, ok := threadid.NewFollowUp(r.ThreadID)
	if !ok {
		return apperr.SetHint(apperr.Usagef("a question can follow only another question, and %.80q is not the thread of one", r.ThreadID), "omit the thread")
	}
	r.ThreadID, r.opened = followUp, true
	return nil
}

// checkThread generates a thread ID for an rfq or invite that has none. Every other
// commerce or task message needs an existing thread.
func (r *Request) checkThread() error {
	if err := r.chooseFollowUp(); err != nil {
		return err
	}
	switch r.chooseThread(); {
	case r.ThreadID != "" && !wire.IsThreadID(r.ThreadID):
		return apperr.Usagef("--thread must be at most %d characters, without control characters", wire.MaxThreadIDLength)
	case r.ThreadID != "" || !app.NeedsThread(r.Type):
		return nil
	case !opensThread(r.Type):
		return apperr.SetHint(apperr.Usagef("a message of type %s needs --thread", config.ShortType(r.Type)), "find the thread with ace thread list")
	}
	r.ThreadID, r.opened = suite.NewMessageID(), true
	return nil
}

// repeats copies the generated thread ID and reference from an earlier message with
// the same request ID.
func (r *Request) repeats(earlier core.Outgoing, body wire.Value) wire.Value {
	if r.opened && earlier.Type == r.Type {
		r.ThreadID = earlier.ThreadID
	}
	if !app.NeedsThread(r.Type) || r.ExactBody || earlier.Type != r.Type {
		return body
	}
	member := referenceMember(r.Type)
	held, has := earlier.Body.Get(member)
	if _, set := body.Get(member); set || !has {
		return body
	}
	return body.With(member, held)
}

// fileError adds the next step to the error for a peer that does not take files.
func fileError(err error) error {
	if errors.Is(err, delivery.ErrPeerLacksFiles) {
		return apperr.SetHint(err, "nothing was queued; the peer must update ace if necessary, and run: ace profile install file && ace publish")
	}
	return err
}
