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
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// maxFileRequests limits the concurrent requests of a round. Each holds about 5 MiB.
const maxFileRequests = 4

// roomNet is a [Net] that knows the free space ("room") that relays report for a queue.
type roomNet interface {
	// TakeRoom returns the least room for a recipient that was reported in the last
	// seconds and has not been taken yet.
	TakeRoom(recipient string) (relayapi.Room, bool)
}

// takeRoom sets a route's window from the relay's latest report of free space in the peer's queue.
// It returns false if there is no new report.
func (s *FileSender) takeRoom(r *store.FileRoute, unconfirmed transfer.Load) bool {
	net, ok := s.n.net.(roomNet)
	if !ok {
		return false
	}
	free, reported := net.TakeRoom(s.peer)
	if !reported {
		return false
	}

	window := transfer.WindowFor(unconfirmed, transfer.Load{Packets: free.Entries, Bytes: free.Bytes})
	r.WindowPackets = window.Packets
	r.WindowBytes = window.Bytes
	return true
}

// post seals and posts the packets of a round, and records all results in one transaction.
func (s *FileSender) post(ctx context.Context, flights []plannedFlight, now int64) error {
	start := time.Now()
	s.postConcurrently(ctx, flights, now)

	var refused []*attempt
	for _, flight := range flights {
		if flight.failed != nil {
			refused = append(refused, flight.failed)
		}
	}
	s.n.noteFailures(ctx, refused)

	// A result that a power failure undoes only repeats a part.
	var failure error
	unconfirmedBefore := s.unconfirmed
	err := s.n.store.UpdateUnsynced(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) {
		finishedAt := now + int64(time.Since(start)/time.Second)
		failure, err = s.record(tx, flights, finishedAt)
		return err
	})

	if postedBytes := s.unconfirmed - unconfirmedBefore; postedBytes > 0 {
		s.pace.Posted(postedBytes, time.Since(start))
	}
	return cmp.Or(err, ctx.Err(), failure)
}

// postConcurrently posts flights in up to maxFileRequests concurrent requests, and sets their
// results. It starts no request after one has failed.
func (s *FileSender) postConcurrently(ctx context.Context, flights []plannedFlight, now int64) {
	concurrency := maxFileRequests
	if s.n.sequential {
		concurrency = 1
	}
	slots := make(chan struct{}, concurrency)

	var failed atomic.Bool
	var requests sync.WaitGroup
	for len(flights) > 0 {
		group := flights[:requestSize(flights)]
		flights = flights[len(group):]

		slots <- struct{}{}
		if failed.Load() {
			break
		}

		requests.Go(func() {
			defer func() { <-slots }()

			accepted := s.postGroup(ctx, group, now)
			if !accepted {
				failed.Store(true)
				return
			}
			progress.Report(ctx, progress.Interval) // a quick request does not report itself
		})
	}
	requests.Wait()
}

// requestSize returns how many of the first flights share a request, which is at least one.
func requestSize(flights []plannedFlight) int {
	var size int64
	for i, flight := range flights {
		size += flight.Bytes
		if i > 0 && size > transfer.FullPart {
			return i
		}
	}
	return len(flights)
}

// postGroup posts flights in order and sets their results. It reports whether every posted packet
// was accepted. A flight whose content cannot be read fails alone.
func (s *FileSender) postGroup(ctx context.Context, group []plannedFlight, now int64) bool {
	// A relay gets no copy of a part that a link has accepted. The copies would fill the
	// recipient's queue at the speed of the link, and a sync finds what the link loses.
	link := route.LinkAlone

	var packets []unqueued
	var flights []*plannedFlight
	for i := range group {
		flight := &group[i]
		if flight.Part == store.SyncPart {
			link = route.LinkAndRelays
		}

		content, err := s.n.files.flightContent(flight)
		if err != nil {
			flight.done = true
			flight.err = err
			continue
		}
		packets = append(packets, unqueued{flight.MessageID, content})
		flights = append(flights, flight)
	}
	if len(packets) == 0 {
		return true
	}

	results, err := s.n.postUnqueued(ctx, s.peer, link, now, packets...)
	if err != nil {
		flights[0].done = true
		flights[0].err = err
		return false
	}

	for i, result := range results {
		flights[i].setResult(result)
	}
	return !slices.ContainsFunc(results, func(a *attempt) bool { return a.Err != nil })
}

// setResult copies the result of posting f. A relay's refusal of the size takes precedence.
func (f *plannedFlight) setResult(result *attempt) {
	f.done = result.Done
	f.err = result.Err
	f.Relay = result.Relay
	if result.Err != nil {
		f.failed = result
	}

	for _, failure := range result.Failures {
		if isTooLarge(failure.Err) {
			f.err = failure.Err
			f.Relay = failure.Relay
		}
	}
}

// flightContent returns the content of a sync, or of a part, which it reads from the file's copy.
func (o *outgoingFiles) flightContent(f *plannedFlight) (packet.Content, error) {
	if f.Part == store.SyncPart {
		return o.fileContent(filepart.SyncType, filepart.SyncBody(f.FileID, f.file.Parts))
	}

	blob, err := o.n.store.OpenBlob(*f.file)
	if err != nil {
		return packet.Content{}, err
	}
	defer blob.Close()

	var body wire.Value
	err = blob.Use(f.Part, func(data []byte) {
		part := filepart.Part{FileID: f.FileID, FileSize: f.file.Size, Index: f.Part, Data: data}
		body = part.Body()
	})
	if err != nil {
		return packet.Content{}, err
	}
	return o.fileContent(filepart.PartType, body)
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
	fileRoute, err := tx.FileRoute(s.peer)
	if err != nil {
		return nil, err
	}

	anyAccepted := false
	for _, flight := range flights {
		switch {
		case !flight.done || errors.Is(flight.err, context.Canceled):
			err = tx.DeleteFlight(flight.MessageID)
		case flight.err != nil:
			cause := s.classify(&fileRoute, flight, now)
			failure = cmp.Or(failure, cause)
			err = noteFileFailure(tx, flight, now)
		default:
			anyAccepted = true
			s.unconfirmed += flight.Bytes
			noteAccepted(&fileRoute, flight, now)
			err = tx.FlightPosted(flight.MessageID, flight.Relay)
		}
		if err != nil {
			return nil, err
		}
	}

	var load transfer.Load
	load.Packets, load.Bytes, err = tx.PostedLoad(s.peer)
	if err != nil {
		return nil, err
	}

	reported := s.takeRoom(&fileRoute, load)
	if anyAccepted && !reported {
		// The route is a link, or a relay that does not report, so an earlier window is obsolete.
		fileRoute.WindowPackets = 0
		fileRoute.WindowBytes = 0
	}
	return failure, tx.SaveFileRoute(fileRoute)
}

// noteAccepted updates a route after it has accepted a part or a sync.
func noteAccepted(r *store.FileRoute, f plannedFlight, now int64) {
	r.PostedAt = now

	if f.Part == store.SyncPart {
		if r.SyncFile == f.FileID {
			r.SyncFile = ""
		}
		return
	}

	limitIsGone := filepart.Length(f.file.Size, f.Part) >= r.LimitedBytes
	if limitIsGone {
		r.LimitedRelay = ""
		r.LimitedBytes = 0
	}
}

// classify returns the error of a failed flight if that concerns all files to the peer. If it
// concerns only the flight's file, classify skips that file and returns nil.
func (s *FileSender) classify(r *store.FileRoute, f plannedFlight, now int64) error {
	switch {
	case f.Part == store.SyncPart:
		return f.err

	case isTooLarge(f.err):
		s.skipFile(f.FileID, fault.Wrapf(fault.RelayRejected, ErrBodyLimit, "%s", f.Relay), now)
		s.skip.from = min(s.sizeLimit(), filepart.Length(f.file.Size, f.Part))
		r.LimitedRelay = f.Relay
		r.LimitedBytes = s.skip.from
		return nil

	case isLostCopy(f.err):
		s.skipFile(f.FileID, f.err, now)
		return nil

	default:
		return f.err
	}
}

// noteFileFailure makes a failed flight unsent, and shows its error in the file's outbox entry.
// The history gets an attempt that does not count, from which the cause is explained.
func noteFileFailure(tx *store.Tx, flight plannedFlight, now int64) error {
	if err := tx.DeleteFlight(flight.MessageID); err != nil {
		return err
	}

	entry, found, err := tx.Outbox(flight.FileID)
	if err != nil {
		return err
	}
	pending := found && entry.State == store.Pending
	code := fault.CodeOf(flight.err)
	if !pending || code == "" {
		return nil
	}

	entry.LastError = string(code)

	failed := cmp.Or(flight.failed, &attempt{now: now})
	failed.number = entry.Attempts + 1
	unscheduled := entry
	unscheduled.NextAttemptAt = 0 // the entry's schedule does not apply to parts
	if err := failed.addToHistory(tx, unscheduled); err != nil {
		return err
	}
	return tx.SaveOutbox(entry)
}
