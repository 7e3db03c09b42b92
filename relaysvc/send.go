package relaysvc

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// permitCacheEntries limits the cache of verified permits, each under 1 KiB.
const permitCacheEntries = 1 << 15

// serveSend is POST /v1/send (07#send).
func (s *Server) serveSend(w http.ResponseWriter, r *request) error {
	body, err := s.borrowBody(w, r, wire.MaxSendBodyBytes)
	if err != nil {
		return err
	}
	send, err := relayapi.DecodeSend(body)
	if err != nil {
		return err
	}
	var left relaydb.Left
	s.inTraceOrder(func() {
		err = s.processSend(r, send, &left)
		err = s.traceSend(r, send, err)
	})
	if err != nil {
		return err
	}
	if err := s.accept(w, relayapi.WithRoom(sendAccepted, s.roomLeft(left))); err != nil {
		return err
	}
	s.wakeAfter(w, send.Packet.To)
	return nil
}

// processSend runs the steps of 07#send. It returns nil if the packet is queued
// durably, by this request or an earlier one. It sets left if it queues a packet with a permit.
func (s *Server) processSend(r *request, send relayapi.SendRequest, left *relaydb.Left) error {
	// 07#send step 1
	if err := send.Packet.CheckWindow(r.now); err != nil {
		return err
	}
	q := queuedPacket(send, r.now)
	q.Left = left
	if send.HasPermit {
		if err := s.sendWithKnownKEL(r.Context(), send.Permit, q); !errors.Is(err, relaydb.Changed) {
			return err
		}
	} else {
		q.Network = s.clientNetwork(r.Request)
	}
	return decide(func() error {
		// 07#send steps 2 and 3
		recipient, err := s.db.Recipient(r.Context(), q)
		if err != nil || recipient.Queued {
			s.countSend(false, err)
			return err
		}
		if send.HasPermit {
			return s.sendWithPermit(r.Context(), send.Permit, q, recipient)
		}
		return s.sendAsStranger(r.Context(), q, recipient)
	})
}

func queuedPacket(send relayapi.SendRequest, now int64) relaydb.Packet {
	p := send.Packet
	digest := sha256.Sum256(p.Raw)
	return relaydb.Packet{To: p.To, From: p.From, Digest: digest[:], Raw: p.Raw, Now: now}
}

// sendWithKnownKEL is the fast path of 07#send steps 2 to 4, for a permit that
// is valid under the recipient's cached KEL. The store makes the remaining
// checks in one transaction, in the specification's order.
//
// It returns relaydb.Changed, with nothing stored, if the steps must run one by
// one. An invalid permit must not mask a duplicate or an unreachable recipient,
// and it may be valid under a newer KEL.
func (s *Server) sendWithKnownKEL(ctx context.Context, permit []byte, q relaydb.Packet) error {
	state := s.states.of(q.To)
	if state == nil || s.permits.Verify(permit, state, q.To, q.From, q.Now) != nil {
		return relaydb.Changed
	}
	return s.enqueueUnder(ctx, state.LastHash(), q)
}

// sendWithPermit is 07#send step 4.
func (s *Server) sendWithPermit(ctx context.Context, permit []byte, q relaydb.Packet, recipient relaydb.Recipient) error {
	state, err := s.state(ctx, q.To, recipient.KELEnd)
	if err != nil {
		return err
	}
	if err := s.permits.Verify(permit, state, q.To, q.From, q.Now); err != nil {
		return fault.Wrap(fault.NotPermitted, err)
	}
	return s.enqueueUnder(ctx, recipient.KELEnd, q)
}

// enqueueUnder queues a packet whose permit is valid under the recipient's KEL
// that ends in kelEnd.
func (s *Server) enqueueUnder(ctx context.Context, kelEnd string, q relaydb.Packet) error {
	q.KELEnd = kelEnd
	q.Expires = q.Now + wire.OfflineWindowSeconds
	return s.enqueue(ctx, q)
}

// sendAsStranger is 07#send step 5. The store's check of the allowance is the
// authoritative one; this check puts it before the rates, as specified.
func (s *Server) sendAsStranger(ctx context.Context, q relaydb.Packet, recipient relaydb.Recipient) error {
	switch {
	case !recipient.Open:
		return relaydb.Unreachable
	case recipient.Strangers >= wire.StrangerAllowance || recipient.OfNetwork >= s.perNetwork(wire.StrangerNetworkAllowance):
		return relaydb.Full
	}
	if err := s.limiter.allow("strangers from "+q.Network, s.limits().StrangersFrom, q.Now); err != nil {
		return limitError{err, "limits.strangers_from"}
	}
	if err := s.limiter.allow("strangers to "+q.To, s.limits().StrangersTo, q.Now); err != nil {
		return limitError{err, "limits.strangers_to"}
	}
	q.Expires = q.Now + wire.ContactRequestTTLSeconds
	return s.enqueue(ctx, q)
}

// enqueue queues a packet and wakes the recipient's streams.
func (s *Server) enqueue(ctx context.Context, q relaydb.Packet) error {
	start := time.Now()
	queued, err := s.db.Enqueue(ctx, q, s.room())
	s.enqueued(q.To, start, queued, err)
	return err
}

func (s *Server) room() relaydb.Room {
	limits := s.limits()
	return relaydb.Room{
		Entries:       limits.QueueEntries,
		Bytes:         limits.QueueBytes,
		SenderEntries: limits.SenderEntries,
		SenderBytes:   limits.SenderBytes,
		Strangers:     wire.StrangerAllowance,
		PerNetwork:    s.perNetwork(wire.StrangerNetworkAllowance),
		NetworkQueued: limits.NetworkQueued,
	}
}

// roomLeft returns the room to report to a sender, or nil if there is no report. It
// excludes as much of the disk again as Limits.DiskFloor, so that senders of files stop
// before the relay has to refuse everything.
func (s *Server) roomLeft(left relaydb.Left) *relayapi.Room {
	if !left.Known {
		return nil
	}
	room := &relayapi.Room{Entries: left.Entries, Bytes: left.Bytes}
	if s.cluster == nil {
		if free, err := s.disk.free(); err == nil {
			room.Bytes = max(0, min(room.Bytes, int64(free)-2*max(0, s.limits().DiskFloor)))
		}
	}
	return room
}

// enqueued reports the store's decision on a packet to the metrics and the streams.
func (s *Server) enqueued(to string, start time.Time, queued bool, err error) {
	if queued {
		s.metrics.commit.Since(start)
		s.hub.wake(to)
	}
	s.countSend(queued, err)
}

// countSend counts an accepted send. [Server.answered] counts refusals.
func (s *Server) countSend(queued bool, err error) {
	switch {
	case queued:
		s.metrics.sends[sendQueued].Inc()
	case err == nil:
		s.metrics.sends[sendDuplicate].Inc()
	}
}
