package relaysvc

import (
	"errors"
	"net/http"
	"time"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

const routeBatch = "POST " + relayapi.BatchPath

// sendAccepted is the body of an accepted send. It announces the batch route.
var sendAccepted = relayapi.OKBatch(relayapi.BatchLimit{Entries: relayapi.MaxBatchEntries, Bytes: relayapi.MaxBatchBytes})

// serveBatch is POST /v1/send-batch, which docs/spec/batch.md specifies.
func (s *Server) serveBatch(w http.ResponseWriter, r *request) error {
	body, err := s.borrowBody(w, r, relayapi.MaxBatchBytes)
	if err != nil {
		return err
	}
	entries, err := relayapi.SplitBatch(body)
	if err != nil {
		return err
	}
	b := &sendBatch{s: s, r: r, results: make([]relayapi.BatchResult, len(entries)), refused: map[string]bool{}, accepted: map[string]bool{}}
	b.left = make([]relaydb.Left, len(entries))
	s.inTraceOrder(func() { b.process(entries) })
	if err := s.accept(w, relayapi.BatchResponse(b.results)); err != nil {
		return err
	}
	for recipient := range b.accepted {
		s.wakeAfter(w, recipient)
	}
	return nil
}

// sendBatch applies 07#send to the entries of one request. Entries with a valid permit
// share a commit. Any other entry takes the steps of a single send, after the entries
// before it are committed.
type sendBatch struct {
	s                 *Server
	r                 *request
	results           []relayapi.BatchResult // the zero value means skipped
	left              []relaydb.Left         // by entry
	refused, accepted map[string]bool        // by recipient

	waiting []batchEntry // for the commit
	packets []relaydb.Packet
}

type batchEntry struct {
	index int
	send  relayapi.SendRequest
}

func (b *sendBatch) process(entries [][]byte) {
	for i, entry := range entries {
		send, err := relayapi.DecodeSend(entry)
		if err != nil {
			b.results[i] = b.refusal(err)
			break // its recipient is unknown, so any later entry might overtake it
		}
		b.add(i, send)
	}
	b.commit()
}

func (b *sendBatch) add(index int, send relayapi.SendRequest) {
	if b.refused[send.Packet.To] {
		return
	}
	e := batchEntry{index, send}
	if q, ok := b.permitted(send); ok {
		q.Left = &b.left[index]
		b.waiting, b.packets = append(b.waiting, e), append(b.packets, q)
		return
	}
	b.commit()
	b.alone(e)
}

// permitted returns the packet to queue if it passes 07#send step 1 and has a permit that
// is valid under the recipient's last known KEL.
func (b *sendBatch) permitted(send relayapi.SendRequest) (q relaydb.Packet, ok bool) {
	if !send.HasPermit || send.Packet.CheckWindow(b.r.now) != nil {
		return q, false
	}
	s, ctx := b.s, b.r.Context()
	q = queuedPacket(send, b.r.now)
	state := s.states.of(q.To)
	if state == nil {
		recipient, err := s.db.Recipient(ctx, q)
		if err == nil {
			state, err = s.state(ctx, q.To, recipient.KELEnd)
		}
		if err != nil {
			return q, false
		}
	}
	q.KELEnd, q.Expires = state.LastHash(), q.Now+wire.OfflineWindowSeconds
	return q, s.permits.Verify(send.Permit, state, q.To, q.From, q.Now) == nil
}

// commit queues the waiting entries.
func (b *sendBatch) commit() {
	start := time.Now()
	for i, o := range b.s.db.EnqueueAll(b.r.Context(), b.packets, b.s.room()) {
		e := b.waiting[i]
		if errors.Is(o.Err, relaydb.Changed) || errors.Is(o.Err, relaydb.ErrSkipped) {
			b.alone(e) // under the recipient's new KEL, unless an earlier entry was refused
			continue
		}
		b.s.enqueued(e.send.Packet.To, start, o.Queued, o.Err)
		b.record(e, o.Err)
	}
	b.waiting, b.packets = b.waiting[:0], b.packets[:0]
}

func (b *sendBatch) alone(e batchEntry) {
	if !b.refused[e.send.Packet.To] {
		b.record(e, b.s.processSend(b.r, e.send, &b.left[e.index]))
	}
}

func (b *sendBatch) record(e batchEntry, err error) {
	err = b.s.traceSend(b.r, e.send, err)
	if to := e.send.Packet.To; err == nil {
		b.results[e.index] = relayapi.BatchResult{Status: http.StatusOK, Room: b.s.roomLeft(b.left[e.index])}
		b.accepted[to] = true
	} else {
		b.results[e.index], b.refused[to] = b.refusal(err), true
	}
}

// refusal counts a refused entry like a refused send, and returns its result.
func (b *sendBatch) refusal(err error) relayapi.BatchResult {
	result := b.s.refusal(b.r.Context(), err)
	b.s.traceRefusal(b.r.Request, result.Code, err)
	b.s.metrics.refused(result.Code)
	b.s.metrics.sendRefused(result.Code)
	return result
}
