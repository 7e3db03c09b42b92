package relaysvc

import (
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// Several checks of 07#send share one answer. This file tells them apart for the trace. It
// reads the store again after the refusal, so that other relays do no extra work.

// limitError is a refusal with the name of the limit that was reached. The answer to the client
// omits the name.
type limitError struct {
	error
	limit string
}

func (e limitError) Unwrap() error { return e.error }

// describeRefusal returns the text of err, with the name of its limit.
func describeRefusal(err error) string {
	if e, ok := errors.AsType[limitError](err); ok {
		return fmt.Sprintf("%v (%s)", err, e.limit)
	}
	return err.Error()
}

// failedCheck says why a packet was refused with err.
func (s *Server) failedCheck(r *request, send relayapi.SendRequest, err error) string {
	q := queuedPacket(send, r.now)
	q.Network = s.clientNetwork(r.Request)

	switch {
	case errors.Is(err, relaydb.Unreachable):
		return s.whyUnreachable(r, q)
	case errors.Is(err, relaydb.Full) && send.HasPermit:
		return s.whyQueueFull(r, q)
	case errors.Is(err, relaydb.Full):
		return s.whyAllowanceFull(r, q)
	case errors.Is(err, relaydb.OverBudget):
		return describeRefusal(limitError{err, "limits.network_queued"})
	case errors.Is(err, fault.NotPermitted):
		return "the permit is invalid: " + err.Error()
	}
	return describeRefusal(err)
}

func (s *Server) whyUnreachable(r *request, q relaydb.Packet) string {
	account, err := s.db.Account(r.Context(), q.To)
	switch {
	case err != nil && !errors.As(err, new(relaydb.Refusal)):
		return relaydb.Unreachable.Error()
	case !account.Registered:
		return "the recipient is not registered"
	case account.Suspended:
		return "the recipient is suspended"
	}

	if _, err := s.db.Recipient(r.Context(), q); errors.Is(err, relaydb.Unreachable) {
		return "the recipient has blocked the sender"
	}
	if _, err := s.db.Descriptor(r.Context(), q.To, q.Now); errors.Is(err, relaydb.Unknown) {
		return "the packet has no permit, and the recipient has no valid descriptor"
	}
	return "the packet has no permit, and the recipient has no card that is open to strangers"
}

func (s *Server) whyQueueFull(r *request, q relaydb.Packet) string {
	account, err := s.db.Account(r.Context(), q.To)
	if err != nil {
		return relaydb.Full.Error()
	}

	limits := s.limits()
	limit := storerule.Usage{Entries: limits.QueueEntries, Bytes: limits.QueueBytes}
	setting := "limits.queue_entries, limits.queue_bytes"
	if account.Quota != nil {
		limit = storerule.Usage(*account.Quota)
		setting = "its quota"
	}

	used := storerule.Usage{Entries: account.Entries, Bytes: account.Bytes}
	if storerule.QueueFull(used, int64(len(q.Raw)), limit) {
		return fmt.Sprintf("the recipient's queue holds at most %d packets and %d bytes (%s)", limit.Entries, limit.Bytes, setting)
	}
	return fmt.Sprintf("one sender can queue at most %d packets and %d bytes (limits.sender_entries, limits.sender_bytes)",
		limits.SenderEntries, limits.SenderBytes)
}

func (s *Server) whyAllowanceFull(r *request, q relaydb.Packet) string {
	recipient, err := s.db.Recipient(r.Context(), q)
	if err != nil {
		return relaydb.Full.Error()
	}
	if recipient.Strangers >= wire.StrangerAllowance || s.config.NoNetworkLimits {
		return fmt.Sprintf("%d packets without a permit wait for the recipient (STRANGER_ALLOWANCE)", wire.StrangerAllowance)
	}
	return fmt.Sprintf("%d packets without a permit from this network wait for the recipient (STRANGER_NETWORK_ALLOWANCE)",
		wire.StrangerNetworkAllowance)
}
