package delivery

import (
	"context"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
)

const (
	// stallSeconds without a receipt lead to a sync, which finds what a crash or an outage
	// has lost. An offline recipient gets only one.
	stallSeconds = 3
	// announceParts is the number of parts above which a file's message goes first, so
	// that the recipient can show or refuse the file.
	announceParts = 12
	// leaseSeconds limits the lease of a round's packets, or of an upload, if its process hangs.
	leaseSeconds = 900
)

// filePlan is what a round has reserved.
type filePlan struct {
	flights  []plannedFlight
	announce string // the file whose message to attempt instead, or ""
	changed  bool   // the message of a file has become due
	busy     bool   // another process is posting to the peer
	heardAt  int64  // when the peer last answered
}

// plannedFlight is a part or a sync, and the result of posting it.
type plannedFlight struct {
	store.Flight
	file *store.File
	done bool
	err  error

	failed *attempt // nil unless the packet was posted and not accepted
}

// planner fills a [filePlan] in one transaction.
type planner struct {
	*FileSender
	filePlan
	tx     *store.Tx
	now    int64
	route  store.FileRoute
	window transfer.Window
	load   transfer.Load // of all unconfirmed packets, including the planned ones
	budget int64         // bytes that the round may still take
}

// plan reserves the packets of a round. They count as in flight before they are posted, so
// that other processes do not post them too.
func (s *FileSender) plan(ctx context.Context, now int64) (filePlan, error) {
	p := &planner{FileSender: s, now: now, budget: s.pace.Round()}

	// A reservation ends with its process, so it need not outlast a power failure.
	err := s.n.store.UpdateUnsynced(ctx, func(tx *store.Tx) (err error) {
		p.tx = tx
		p.busy, err = tx.ReleaseFlights(s.peer, now)
		if err != nil {
			return err
		}
		if err := p.openWindow(); err != nil {
			return err
		}

		if err := p.planSync(); err != nil {
			return err
		}
		if len(p.flights) > 0 {
			return nil // a sync is a round of its own
		}
		return p.planParts()
	})
	if err != nil {
		return filePlan{}, err
	}

	p.heardAt = p.route.HeardAt
	return p.filePlan, nil
}

// openWindow reads how much is unconfirmed (p.load), and decides how much may be (p.window).
func (p *planner) openWindow() (err error) {
	p.route, err = p.tx.FileRoute(p.peer)
	if err != nil {
		return err
	}
	p.load.Packets, p.load.Bytes, err = p.tx.FlightLoad(p.peer)
	if err != nil {
		return err
	}

	// If a message was attempted just now, the relay has reported its free space.
	if !p.busy {
		reported := p.takeRoom(&p.route, p.load)
		if reported {
			if err := p.tx.SaveFileRoute(p.route); err != nil {
				return err
			}
		}
	}

	confirmedBytes := max(0, p.unconfirmed-p.load.Bytes)
	p.pace.Confirmed(confirmedBytes, time.Now())
	p.unconfirmed = p.load.Bytes

	p.window = transfer.Window{Packets: p.route.WindowPackets, Bytes: p.route.WindowBytes}
	if p.mode == Paced && p.pace.Reading(p.started, p.route.HeardAt, p.now) {
		p.window = p.window.AtMost(p.pace.Live())
	}
	return nil
}

// planSync reserves a sync if one is due. It must follow all earlier parts, so it waits
// for other processes and is a round of its own.
func (p *planner) planSync() error {
	if p.busy {
		return nil
	}

	id, err := p.syncSubject()
	if err != nil {
		return err
	}
	if id == "" {
		return nil
	}

	f, _, err := p.tx.SentFile(p.peer, id)
	if err != nil {
		return err
	}
	if !transfer.Active(f.State) {
		p.route.SyncFile = ""
		return p.tx.SaveFileRoute(p.route)
	}
	return p.reserve(&f, store.SyncPart, transfer.SyncCost())
}

// syncSubject returns the file for which a sync is due, or "".
func (p *planner) syncSubject() (string, error) {
	if p.route.SyncFile != "" {
		return p.route.SyncFile, nil
	}
	if !isStalled(p.route, p.now) {
		return "", nil
	}

	alreadySyncing, err := p.tx.SyncInFlight(p.peer)
	if err != nil {
		return "", err
	}
	if alreadySyncing {
		return "", nil
	}

	newest, found, err := p.tx.NewestFlight(p.peer)
	if err != nil {
		return "", err
	}
	if found {
		return newest.FileID, nil
	}

	// All parts are confirmed, but the message of a file may still lack its receipt.
	posted, err := p.tx.Uploads().PostedFiles(p.peer, transfer.ByParts, 1)
	if err != nil {
		return "", err
	}
	if len(posted) == 0 {
		return "", nil
	}
	return posted[0].MessageID, nil
}

// isStalled reports whether the peer has been silent since the last post. A clock that was
// set back counts as silence.
func isStalled(r store.FileRoute, now int64) bool {
	quiet := now - max(r.PostedAt, r.HeardAt)
	return quiet >= stallSeconds || quiet < -stallSeconds
}

// reserve adds a part or a sync to the plan, and leases it in the store.
func (p *planner) reserve(f *store.File, part int64, cost transfer.Load) error {
	flight := store.Flight{
		MessageID: suite.NewMessageID(),
		FileID:    f.MessageID,
		Peer:      p.peer,
		Part:      part,
		Packets:   cost.Packets,
		Bytes:     cost.Bytes,
	}

	p.flights = append(p.flights, plannedFlight{Flight: flight, file: f})
	p.load = p.load.Plus(cost)
	p.budget -= cost.Bytes
	return p.tx.ClaimFlight(flight, p.now+leaseSeconds)
}

// planParts plans the next files until the round's budget is spent.
func (p *planner) planParts() error {
	files, err := p.tx.NextFiles(p.peer, p.sizeLimit(), maxRoundFiles+len(p.skip.ids))
	if err != nil {
		return err
	}

	for i := range files {
		if p.announce != "" || p.budget <= 0 {
			break
		}
		if p.skip.ids[files[i].MessageID] {
			continue
		}
		if err := p.planFile(&files[i]); err != nil {
			return err
		}
	}

	hasWork := len(p.flights) > 0 || p.changed || p.announce != ""
	windowIsFull := len(files) > 0 && !hasWork
	if windowIsFull && p.mode != Paced {
		return p.announceNewest()
	}
	return nil
}

// announceNewest plans the first attempt of the newest file's message, because the relay's answer
// reports its free space. The window may be full only because this process reads no receipts.
func (p *planner) announceNewest() error {
	newest, err := p.tx.NewestOpenFile(p.peer)
	if err != nil {
		return err
	}
	entry, err := findEntry(p.tx, newest)
	if err != nil {
		return err
	}

	unannounced := entry.Attempts == 0 && !p.announced[newest]
	if unannounced && !p.skip.ids[newest] {
		p.announce = newest
	}
	return nil
}

// planFile reserves the parts of one file that fit, or makes its message due after the last.
func (p *planner) planFile(f *store.File) error {
	entry, err := findEntry(p.tx, f.MessageID)
	if err != nil {
		return err
	}
	pending := AsOf(entry, p.now).State == store.Pending
	if f.Damaged != nil || !pending {
		p.skipFile(f.MessageID, f.Damaged, p.now)
		p.changed = true // another round must plan the files after this one
		return nil
	}

	flights, err := p.tx.FileFlights(f.MessageID)
	if err != nil {
		return err
	}
	unsent := f.Unsent(flights)
	isPosting := func(flight store.Flight) bool { return flight.Posting }
	if len(unsent) == 0 && !slices.ContainsFunc(flights, isPosting) {
		p.changed = true
		return markContentPosted(p.tx, f, entry, &p.route, p.now)
	}

	unannounced := entry.Attempts == 0 && !p.announced[f.MessageID]
	messageGoesFirst := unannounced && filepart.Count(f.Size) > announceParts
	for _, part := range unsent {
		cost := transfer.Cost(f.Size, part)
		switch {
		case !p.window.Admits(p.load, cost):
			return nil
		case cost.Bytes > p.budget:
			p.budget = 0
			return nil
		case messageGoesFirst: // the announcement is a round of its own
			p.budget = 0
			if len(p.flights) == 0 {
				p.announce = f.MessageID
			}
			return nil
		}

		if err := p.reserve(f, part, cost); err != nil {
			return err
		}
	}
	return nil
}

// markContentPosted records that all the content of a file has left, and makes its message due.
func markContentPosted(tx *store.Tx, f *store.File, entry store.OutboxEntry, route *store.FileRoute, now int64) error {
	f.State = transfer.Next(f.State, transfer.AllPosted)
	if err := tx.SaveFile(*f); err != nil {
		return err
	}

	entry.NextAttemptAt = now
	if err := tx.SaveOutbox(entry); err != nil {
		return err
	}

	route.PostedAt = now
	return tx.SaveFileRoute(*route)
}
