package delivery

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// maxFileRequests limits the concurrent requests of a round. Each holds about 5 MiB.
const maxFileRequests = 4

// roomNet is a [Net] that knows the room that relays report.
type roomNet interface {
	// TakeRoom returns the least room for a recipient that was reported in the last
	// seconds and has not been taken yet.
	TakeRoom(recipient string) (relayapi.Room, bool)
}

// takeRoom sets a route's window from the relay's latest report, if there is one.
func (s *FileSender) takeRoom(r *store.FileRoute, unconfirmed transfer.Load) bool {
	net, ok := s.n.net.(roomNet)
	if !ok {
		return false
	}
	room, ok := net.TakeRoom(s.peer)
	if ok {
		w := transfer.WindowFor(unconfirmed, transfer.Load{Packets: room.Entries, Bytes: room.Bytes})
		r.WindowPackets, r.WindowBytes = w.Packets, w.Bytes
	}
	return ok
}

// post seals and posts the packets of a round, and records all results in one transaction.
// It starts no request after one has failed.
func (s *FileSender) post(ctx context.Context, flights []plannedFlight, now int64) error {
	start := time.Now()
	slots := make(chan struct{}, maxFileRequests)
	if s.n.sequential {
		slots = make(chan struct{}, 1)
	}
	var failed atomic.Bool
	var requests sync.WaitGroup
	for rest := flights; len(rest) > 0; {
		group := rest[:requestSize(rest)]
		rest = rest[len(group):]
		if slots <- struct{}{}; failed.Load() {
			break
		}
		requests.Go(func() {
			defer func() { <-slots }()
			if !s.postGroup(ctx, group, now) {
				failed.Store(true)
				return
			}
			progress.Report(ctx, progress.Interval) // a quick request does not report itself
		})
	}
	requests.Wait()
	var failure error
	posted := s.unconfirmed
	// A result that a power failure undoes only repeats a part.
	err := s.n.store.UpdateUnsynced(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) {
		failure, err = s.record(tx, flights, now+int64(time.Since(start)/time.Second))
		return err
	})
	if s.unconfirmed > posted {
		s.pace.Posted(s.unconfirmed-posted, time.Since(start))
	}
	return cmp.Or(err, ctx.Err(), failure)
}

// requestSize returns how many of the first flights share a request.
func requestSize(flights []plannedFlight) int {
	size := flights[0].Bytes
	for i, f := range flights[1:] {
		if size += f.Bytes; size > transfer.FullPart {
			return i + 1
		}
	}
	return len(flights)
}

// postGroup posts flights in order, and reports whether a route has taken all that it was given.
func (s *FileSender) postGroup(ctx context.Context, group []plannedFlight, now int64) bool {
	var packets []unqueued
	var flights []*plannedFlight
	// A relay gets no copy of a part that a link has taken. The copies would fill the
	// recipient's queue at the speed of the link, and a sync finds what the link loses.
	link := route.LinkAlone
	for i := range group {
		f := &group[i]
		if f.Part == store.SyncPart {
			link = route.LinkAndRelays
		}
		content, err := s.n.files.flightContent(f)
		if err != nil {
			f.done, f.err = true, err
			continue
		}
		packets, flights = append(packets, unqueued{f.MessageID, content}), append(flights, f)
	}
	if len(packets) == 0 {
		return true
	}
	results, err := s.n.postUnqueued(ctx, s.peer, link, now, packets...)
	if err != nil {
		flights[0].done, flights[0].err = true, err
		return false
	}
	for i, r := range results {
		flights[i].done, flights[i].err, flights[i].Relay = r.Done, r.Err, r.Relay
		for _, f := range r.Failures {
			if isTooLarge(f.Err) {
				flights[i].err, flights[i].Relay = f.Err, f.Relay
			}
		}
	}
	return !slices.ContainsFunc(results, func(r *route.Parcel) bool { return r.Err != nil })
}

func (o *outgoingFiles) flightContent(f *plannedFlight) (c packet.Content, err error) {
	if f.Part == store.SyncPart {
		return o.fileContent(filepart.SyncType, filepart.SyncBody(f.FileID, f.file.Parts))
	}
	blob, err := o.n.store.OpenBlob(*f.file)
	if err != nil {
		return c, err
	}
	defer blob.Close()
	part := filepart.Part{FileID: f.FileID, FileSize: f.file.Size, Index: f.Part}
	readErr := blob.Use(f.Part, func(data []byte) {
		part.Data = data
		c, err = o.fileContent(filepart.PartType, part.Body())
	})
	return c, cmp.Or(readErr, err)
}

// ErrBodyLimit means that a relay, or more likely a proxy in front of it, has refused a
// part as too large. The protocol allows that size.
var ErrBodyLimit = errors.New("a proxy refuses the parts of a file as too large; " + transfer.BodyLimitAdvice)

func isTooLarge(err error) bool {
	f, ok := errors.AsType[*fault.Error](err)
	return ok && f.Status == http.StatusRequestEntityTooLarge
}

// record stores the results of a round. It returns the first failure that concerns all
// files to the peer.
func (s *FileSender) record(tx *store.Tx, flights []plannedFlight, now int64) (failure, err error) {
	r, err := tx.FileRoute(s.peer)
	if err != nil {
		return nil, err
	}
	accepted := false
	for _, f := range flights {
		switch {
		case !f.done || errors.Is(f.err, context.Canceled):
			err = tx.DeleteFlight(f.MessageID)
		case f.err != nil:
			cause := s.classify(&r, f, now)
			failure = cmp.Or(failure, cause)
			err = tx.DeleteFlight(f.MessageID)
			if err == nil {
				err = noteFileFailure(tx, f.FileID, f.err)
			}
		default:
			accepted, s.unconfirmed = true, s.unconfirmed+f.Bytes
			noteAccepted(&r, f, now)
			err = tx.FlightPosted(f.MessageID, f.Relay)
		}
		if err != nil {
			return nil, err
		}
	}
	var load transfer.Load
	if load.Packets, load.Bytes, err = tx.PostedLoad(s.peer); err != nil {
		return nil, err
	}
	if !s.takeRoom(&r, load) && accepted { // a link, or a relay that does not report
		r.WindowPackets, r.WindowBytes = 0, 0
	}
	return failure, tx.SaveFileRoute(r)
}

func noteAccepted(r *store.FileRoute, f plannedFlight, now int64) {
	r.PostedAt = now
	switch {
	case f.Part == store.SyncPart && r.SyncFile == f.FileID:
		r.SyncFile = ""
	case f.Part != store.SyncPart && filepart.Length(f.file.Size, f.Part) >= r.LimitedBytes:
		r.LimitedRelay, r.LimitedBytes = "", 0
	}
}

// classify skips the file of a failed flight if the failure is its own. Otherwise it
// returns the failure.
func (s *FileSender) classify(r *store.FileRoute, f plannedFlight, now int64) error {
	switch {
	case f.Part == store.SyncPart:
		return f.err
	case isTooLarge(f.err):
		size := filepart.Length(f.file.Size, f.Part)
		s.skipFile(f.FileID, fault.Wrapf(fault.RelayRejected, ErrBodyLimit, "%s", f.Relay), now)
		s.skip.from = min(s.sizeLimit(), size)
		r.LimitedRelay, r.LimitedBytes = f.Relay, s.skip.from
	case isLostCopy(f.err):
		s.skipFile(f.FileID, f.err, now)
	default:
		return f.err
	}
	return nil
}

// noteFileFailure shows the failure of a part in the entry of its file.
func noteFileFailure(tx *store.Tx, id string, failure error) error {
	entry, found, err := tx.Outbox(id)
	if code := fault.CodeOf(failure); err == nil && found && entry.State == store.Pending && code != "" {
		entry.LastError = string(code)
		return tx.SaveOutbox(entry)
	}
	return err
}
