package app

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/view"
)

// AcceptRequest accepts the contact request of a peer and gives the peer a
// petname, unless name is "". Accepting an admitted peer again succeeds.
func (s *Session) AcceptRequest(ctx context.Context, from, name string) (core.Contact, error) {
	defer s.hold()()
	if name != "" { // first: a name that cannot be is no acceptance
		if err := s.nameRequester(ctx, from, name); err != nil {
			return core.Contact{}, err
		}
	}
	c, err := s.Endpoint().Accept(ctx, from)
	if errors.Is(err, fault.InvalidArgument) {
		c, err = s.accepted(ctx, from, err)
	}
	if err != nil {
		return core.Contact{}, acceptFailed(err)
	}
	return c, nil
}

// RejectRequest declines the contact request of a peer.
func (s *Session) RejectRequest(ctx context.Context, from string) error {
	defer s.hold()()
	switch err := s.Endpoint().Reject(ctx, from); {
	case errors.Is(err, delivery.ErrNoReply): // none is owed (05#flow step 3)
		s.app.Warn("%v", err)
	case err != nil:
		return noRequest(err)
	}
	return nil
}

// acceptFailed says what stands of an acceptance that failed, and the way on.
func acceptFailed(err error) error {
	switch unanswered := errors.Is(err, delivery.ErrNoReply); {
	case unanswered && fault.CodeOf(err) != "" && !fault.CodeOf(err).Retryable():
		return apperr.Hintf(err, "the peer is admitted and does not know it; it may have a new key since it asked. Its next ace connect is accepted without a decision")
	case unanswered:
		return apperr.Hintf(err, "the peer is admitted and does not know it: accepting again sends the reply again")
	case errors.Is(err, fault.StalePeerBinding):
		return apperr.Hintf(err, "the request is signed with a key that is in force no longer: the peer has to ask again; ace contact reject removes this one")
	case errors.Is(err, fault.UnsupportedSchema):
		return apperr.Hintf(err, "enable the profile with ace profile install and accept then, or decline with ace contact reject")
	}
	return err
}

// accepted returns the contact of a peer that was admitted before, so that
// accepting twice is accepting once, and else that no request waits.
func (s *Session) accepted(ctx context.Context, from string, none error) (core.Contact, error) {
	contacts, err := s.Endpoint().Contacts(ctx)
	if err != nil {
		return core.Contact{}, err
	}
	for _, c := range contacts {
		if c.ACEID == from && c.State == view.StateAdmitted {
			return c, nil
		}
	}
	return core.Contact{}, noRequest(none)
}

// noRequest says where requests are to be found to who decides about one that is
// not held.
func noRequest(err error) error {
	if !errors.Is(err, fault.InvalidArgument) {
		return err
	}
	return apperr.Hintf(err, "ace pull fetches requests, and ace contact requests lists those that wait")
}

// nameRequester names somebody whose request waits, and nobody else.
func (s *Session) nameRequester(ctx context.Context, from, name string) error {
	requests, err := s.Endpoint().Requests(ctx)
	if err != nil || !slices.ContainsFunc(requests, func(r core.ContactRequest) bool { return r.From == from }) {
		return err
	}
	return s.Endpoint().SetName(ctx, from, name)
}
