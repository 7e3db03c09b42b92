package peers

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// AcceptRequest accepts the contact request of a peer and gives the peer a
// petname, unless name is "". Accepting an admitted peer again succeeds.
func (s *Service) AcceptRequest(ctx context.Context, from, name string) (core.Contact, error) {
	if name = userinput.Trim(name); name != "" { // an invalid name must fail before accepting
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
	s.advancePairings(ctx) // the request may have come with a link
	return c, nil
}

// RejectRequest declines the contact request of a peer.
func (s *Service) RejectRequest(ctx context.Context, from string) error {
	return s.RejectRequestWithReason(ctx, from, "")
}

// RejectRequestWithReason is [Service.RejectRequest] with a text for the requester.
func (s *Service) RejectRequestWithReason(ctx context.Context, from, reason string) error {
	if len(reason) > wire.MaxNoteBytes || userinput.CheckUTF8(reason) != nil {
		return apperr.Usagef("the reason must be UTF-8 text of at most %d bytes; it has %d", wire.MaxNoteBytes, len(reason))
	}
	if err := s.ReleaseBody(ctx, wire.NewString(reason)); err != nil {
		return err
	}
	switch err := s.Endpoint().RejectWithReason(ctx, from, reason); {
	case errors.Is(err, delivery.ErrNoReply): // the reply is optional (05#flow step 3)
		s.app.Warn("%v", err)
	case app.RefusedByPolicy(err):
		return app.NoteRefused(err)
	case err != nil:
		return noRequest(err)
	}
	s.advancePairings(ctx) // the request may have come with a link
	return nil
}

// DeclinedError returns the error for a contact request that peer has declined, with the
// peer's reason if it gave one.
func (s *Service) DeclinedError(ctx context.Context, peer string) error {
	var reason string
	err := s.Endpoint().Store().View(ctx, func(tx *store.Tx) (err error) {
		reason, err = tx.DeclineReason(peer)
		return err
	})
	if err != nil || reason == "" {
		return fault.New(fault.DeliveryRejected, "the peer declined the contact request")
	}
	return fault.New(fault.DeliveryRejected, "the peer declined the contact request and wrote: %q", reason)
}

// acceptFailed adds a hint with the peer's state and the next step.
func acceptFailed(err error) error {
	switch unanswered := errors.Is(err, delivery.ErrNoReply); {
	case unanswered && fault.CodeOf(err) != "" && !fault.CodeOf(err).Retryable():
		return apperr.SetHint(err, "the peer is admitted but was not notified, perhaps because its key changed; its next ace connect is accepted automatically")
	case unanswered:
		return apperr.SetHint(err, "the peer is admitted but was not notified; accept again to resend the reply")
	case errors.Is(err, fault.StalePeerBinding):
		return apperr.SetHint(err, "the request's signing key is no longer valid, so the peer must ask again; remove this request with ace contact reject")
	case errors.Is(err, fault.UnsupportedSchema):
		return apperr.SetHint(err, "enable the profile with ace profile install and accept again, or decline with ace contact reject")
	}
	return err
}

// accepted returns the contact of an already admitted peer, which makes accepting
// idempotent. For any other peer it returns the error none.
func (s *Service) accepted(ctx context.Context, from string, none error) (core.Contact, error) {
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

// noRequest adds a hint to the error for a missing contact request.
func noRequest(err error) error {
	if !errors.Is(err, fault.InvalidArgument) {
		return err
	}
	return apperr.SetHint(err, "fetch new requests with ace pull, then list them with ace contact requests")
}

// nameRequester sets a petname only if the peer has a pending request.
func (s *Service) nameRequester(ctx context.Context, from, name string) error {
	requests, err := s.Endpoint().Requests(ctx)
	if err != nil || !slices.ContainsFunc(requests, func(r core.ContactRequest) bool { return r.From == from }) {
		return err
	}
	return s.SetPetname(ctx, from, name)
}

// RequestHeads returns the senders and times of the contact requests that await a
// decision. It does not decrypt them.
func (s *Service) RequestHeads(ctx context.Context) (heads []store.Request, err error) {
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error {
		heads, err = tx.RequestHeads(s.Now() - wire.ContactRequestTTLSeconds)
		return err
	})
	return heads, err
}
