package core

import (
	"cmp"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/inboxloop"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
)

// PullReport counts the results of [Endpoint.Pull].
type PullReport struct {
	Fetched, Delivered, Duplicates, Receipts, ContactRequests, Dropped, Rejected, Quarantined int

	// FilePackets counts the parts of files, and the receipts for them.
	FilePackets int

	// AskedAgain counts those of Rejected that were encrypted to a prekey that the identity
	// does not have, as after a restore. Their receipts make the senders repeat them.
	AskedAgain int

	// ReceiptsGivenUp counts packets that were processed, for example stored as
	// messages, but whose receipts could not be sent. Quarantined excludes them.
	ReceiptsGivenUp int

	Held     bool // the pull stopped for lack of capacity (Config.Capacity)
	Retrying bool // an entry must be fetched again

	// Stopped is the code of the local failure that caused Retrying, or "".
	Stopped fault.Code

	// Missed is why some of several relays could not be read or updated, or nil.
	Missed error
}

func (r *PullReport) add(result delivery.Result) {
	if result.Transfer && result.Outcome != delivery.Quarantined {
		r.FilePackets++
		return
	}
	switch result.Outcome {
	case delivery.Duplicate:
		r.Duplicates++
	case delivery.Dropped:
		r.Dropped++
	case delivery.Rejected:
		r.Rejected++
		if result.Code == fault.UnknownPrekey {
			r.AskedAgain++
		}
	case delivery.Quarantined:
		if result.Unreceipted {
			r.ReceiptsGivenUp++
			break
		}
		r.Quarantined++
	}
	if result.Message != nil {
		r.Delivered++
	}
	if result.Receipt != nil {
		r.Receipts++
	}
	if result.Request != nil {
		r.ContactRequests++
	}
}

// Pull receives the entries waiting at the identity's relays, up to max (0 means all),
// and returns. It calls on, which may be nil, with each event in order, after
// the change is stored. It holds the receive lock while it runs. The report is
// valid even with an error.
//
// Pull also downloads the files that were offered as uploads, and reads the inbox
// again meanwhile. A download that fails is no error, and a later call resumes it.
//
// With several relays, Pull fails only if all of them do, and it calls on from several
// goroutines, one call at a time.
//
// Codes: lock_busy, which names the holder, storage_failed, and those of
// 07#client-rules.
func (e *Endpoint) Pull(ctx context.Context, max int, on func(Event)) (PullReport, error) {
	return e.pullWith(on, func(observer inboxloop.Observer) (inboxloop.Report, error) {
		report, err := e.pullInboxes(ctx, max, observer)
		if err != nil && !relayerr.Transient(err) || ctx.Err() != nil { // a sender's relay may be up while ours is down
			return report, err
		}
		_ = delivery.Uploads(e.node, e.config.Clock).Release(ctx) // the next pull retries it
		downloadErr := e.downloadFiles(ctx, observer, func() {
			if max == 0 && err == nil {
				more, _ := e.pullInboxes(ctx, 0, observer) // the next call gets the rest
				report.Fetched += more.Fetched
			}
		})
		return report, cmp.Or(err, downloadErr)
	})
}

// PullMessages is [Endpoint.Pull] for a caller that must not wait for a file. It leaves the
// downloads to the next Pull, Listen or Poll.
func (e *Endpoint) PullMessages(ctx context.Context, max int, on func(Event)) (PullReport, error) {
	return e.pullWith(on, func(observer inboxloop.Observer) (inboxloop.Report, error) {
		return e.pullInboxes(ctx, max, observer)
	})
}

func (e *Endpoint) pullInboxes(ctx context.Context, max int, observer inboxloop.Observer) (inboxloop.Report, error) {
	report, err := inboxloop.Pull(ctx, e.inboxConfig(), max, observer)
	// The next pull or upkeep repeats what fails here.
	if err == nil {
		_ = e.noteOnline(ctx)
		_ = e.sendPendingReceipts(ctx)
	}
	if err == nil && report.Missed == nil {
		for _, relay := range e.relays {
			_ = e.node.WakeForRelay(ctx, relay, e.config.Clock())
		}
	}
	if err == nil && report.Fetched > 0 {
		e.findOtherInstallation(ctx)
	}
	if len(e.relays) > 0 {
		e.advanceAfterPull(ctx)
	}
	e.turnAfterPull(ctx)
	return report, err
}

// PullFormer is like [Endpoint.Pull] for the relays that the identity has left in the
// last 14 days. Pull, Listen and Poll check those relays too, before the current ones,
// but they ignore failures and then skip the relay for an hour.
//
// Codes: those of Pull.
func (e *Endpoint) PullFormer(ctx context.Context, on func(Event)) (PullReport, error) {
	return e.pullWith(on, func(observer inboxloop.Observer) (inboxloop.Report, error) {
		return inboxloop.PullFormer(ctx, e.inboxConfig(), observer)
	})
}

// pullWith runs a pull under the receive lock.
func (e *Endpoint) pullWith(on func(Event), pull func(inboxloop.Observer) (inboxloop.Report, error)) (report PullReport, err error) {
	release, err := e.lockReceive()
	if err != nil {
		return PullReport{}, err
	}
	defer func() { err = errors.Join(err, release()) }() // also when on panics
	r, err := pull(inboxloop.Observer{Result: func(ctx context.Context, result delivery.Result) {
		report.add(result)
		e.emit(ctx, result, on)
	}})
	report.Fetched, report.Held, report.Retrying, report.Stopped, report.Missed = r.Fetched, r.Held, r.Retrying, r.Stopped, r.Missed
	return report, err
}

func (e *Endpoint) inboxConfig() inboxloop.Config {
	return inboxloop.Config{
		Relays: e.relays, Store: e.store, Client: e.client, Node: e.node, Presence: e.presence,
		Clock: e.config.Clock, Heard: e.config.Heard, Sequential: e.config.PeersAtOnce == 1,
	}
}

func (e *Endpoint) sendPendingReceipts(ctx context.Context) error {
	return e.node.SendPendingReceipts(ctx, e.config.Clock)
}
