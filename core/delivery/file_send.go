package delivery

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// A file is one ordinary outbox message, which the recipient accepts once it has all
// parts. The parts bypass the outbox. Each is sent once, and again only after a sync
// has shown that it was lost, so retries never fill the recipient's relay queue.

const (
	// offlineWindow limits the unconfirmed parts per peer. Twelve parts are about half
	// of what our relay queues for one sender by default.
	offlineWindow = 12
	// liveWindow applies while receipts have arrived within liveSeconds. A recipient
	// that is reading needs no more, and its other messages wait behind the parts.
	liveWindow  = 4
	liveSeconds = 3
)

// ErrPeerLacksFiles means that the recipient has not enabled the file profile. Its code
// is unsupported_schema.
var ErrPeerLacksFiles = errors.New("the peer has not enabled the profile " + file.ID)

// checkFileMessage refuses the types of the file profile unless they come with content.
func checkFileMessage(m Message) error {
	switch {
	case m.File == nil && m.Type != file.ID && !filepart.Is(m.Type):
		return nil
	case m.File == nil || m.Type != file.ID:
		return fault.New(fault.InvalidArgument, "the type %s and a file to send belong together, and %s cannot be queued without one", file.ID, m.Type)
	}
	info, err := file.Decode(m.Body)
	if err == nil && (info.Size != m.File.File.Size || info.SHA256 != m.File.SHA256) {
		return fault.New(fault.InvalidArgument, "the body describes another file")
	}
	return err
}

// ensureTakesFiles fails unless the peer's descriptor lists the file profile. It looks
// the peer up again before it gives up, because the profile may be new.
func (n *Node) ensureTakesFiles(ctx context.Context, id string, now int64) error {
	listed := func(p peer) bool {
		return slices.Contains(p.agent.Profiles, descriptor.Profile{ID: file.ID, Digest: file.Manifest().Digest})
	}
	p, err := n.viewPeer(ctx, id, now)
	if err != nil || listed(p) {
		return err
	}
	if p, err = n.refreshed(ctx, p, now); err != nil || listed(p) {
		return err
	}
	return fault.Wrap(fault.UnsupportedSchema, ErrPeerLacksFiles)
}

// addFile attaches a staged copy to a new outbox entry.
func addFile(tx *store.Tx, e store.OutboxEntry, staged *store.Staged) error {
	f := staged.File
	f.MessageID, f.Peer, f.StartedAt = e.MessageID, e.Peer, e.CreatedAt
	return tx.SaveFile(f)
}

// FileWork receives a value when [Node.SendFile] may have something new to send.
func (n *Node) FileWork() <-chan struct{} { return n.fileWork }

func (n *Node) announceFileWork() {
	select {
	case n.fileWork <- struct{}{}:
	default:
	}
}

// SendFile sends the next packet of an outgoing file, and reports whether there was one.
// Several processes may call it for the same file. After an error the packet is sent by
// a later call.
func (n *Node) SendFile(ctx context.Context, peer, id string, now int64) (sent bool, err error) {
	var next fileStep
	err = n.store.Update(ctx, func(tx *store.Tx) (err error) {
		next, err = reserveFileStep(tx, peer, id, now)
		return err
	})
	switch {
	case err != nil:
		return false, err
	case next.file.State == store.FileCancelling:
		return false, n.sendCancellation(ctx, next.file, now)
	case next.attempt:
		_, sent, err = n.AttemptDue(ctx, id, now)
		return sent, err
	case next.flight.MessageID == "":
		return false, nil
	}
	failure := n.postFlight(ctx, next, now)
	if failure == nil && !next.last {
		return true, nil
	}
	err = n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error { return recordFlight(tx, next, failure, now) })
	return failure == nil, cmp.Or(err, failure)
}

// fileStep is what to do next for an outgoing file.
type fileStep struct {
	file    store.File
	attempt bool         // attempt the file's message
	flight  store.Flight // the reserved part or sync; zero if there is none
	last    bool         // no other part is unsent
}

// reserveFileStep chooses the next step. It records a part as in flight before it is
// sent, so that other processes do not send it too.
func reserveFileStep(tx *store.Tx, peer, id string, now int64) (next fileStep, err error) {
	f, _, err := tx.SentFile(peer, id)
	if next.file = f; err != nil || f.State != store.FileOpen || f.Damaged != nil {
		return next, cmp.Or(err, f.Damaged)
	}
	entry, err := findEntry(tx, id)
	if err != nil || AsOf(entry, now).State != store.Pending {
		return next, err
	}
	flights, err := tx.Flights(peer)
	if err != nil {
		return next, err
	}
	unsent := unsentParts(f, flights, 2)
	window := offlineWindow
	if now-f.UpdatedAt < liveSeconds {
		window = liveWindow
	}
	part := int64(store.SyncPart)
	switch due := entry.NextAttemptAt <= now; {
	case f.SyncDue:
		f.SyncDue = false
		if err := tx.SaveFile(f); err != nil {
			return next, err
		}
	case entry.Attempts == 0 && filepart.Count(f.Size) > offlineWindow && due:
		// The message goes first, so that the recipient can show or refuse the file.
		next.attempt = true
		return next, nil
	case len(unsent) > 0 && len(flights) < window:
		part, next.last = unsent[0], len(unsent) == 1
	case due || !isStalled(f, flights, now):
		next.attempt = due
		return next, nil
	}
	next.flight = store.Flight{MessageID: suite.NewMessageID(), FileID: id, Peer: peer, Part: part}
	return next, tx.AddFlight(next.flight)
}

// isStalled reports whether a file waits in vain for receipts, so that a sync should find
// out what a crash or an outage has lost. An offline recipient gets only one such sync.
func isStalled(f store.File, flights []store.Flight, now int64) bool {
	waiting := f.Parts == filepart.Count(f.Size) // for the receipt of its message
	for _, flight := range flights {
		if flight.FileID == f.MessageID {
			if flight.Part == store.SyncPart {
				return false
			}
			waiting = true
		}
	}
	return waiting && now-max(f.StartedAt, f.UpdatedAt) >= liveSeconds
}

// unsentParts returns up to limit parts that are neither confirmed nor in flight.
func unsentParts(f store.File, flights []store.Flight, limit int) (parts []int64) {
	for part := int64(0); part < filepart.Count(f.Size) && len(parts) < limit; part++ {
		if !f.Has(part) && !slices.ContainsFunc(flights, func(g store.Flight) bool { return g.FileID == f.MessageID && g.Part == part }) {
			parts = append(parts, part)
		}
	}
	return parts
}

func (n *Node) postFlight(ctx context.Context, next fileStep, now int64) error {
	f, flight := next.file, next.flight
	if flight.Part == store.SyncPart {
		return n.postTransfer(ctx, f.Peer, flight.MessageID, filepart.SyncType, filepart.SyncBody(f.MessageID, f.Parts), now)
	}
	blob, err := n.store.OpenBlob(f)
	if err != nil {
		return err
	}
	defer blob.Close()
	data, err := blob.Read(flight.Part, nil)
	if err != nil {
		return err
	}
	part := filepart.Part{FileID: f.MessageID, FileSize: f.Size, Index: flight.Part, Data: data}
	return n.postTransfer(ctx, f.Peer, flight.MessageID, filepart.PartType, part.Body(), now)
}

// postTransfer seals and posts a packet like the first attempt of a message
// (06#outbox-sender steps 1 to 3).
func (n *Node) postTransfer(ctx context.Context, to, messageID, messageType string, body wire.Value, now int64) (err error) {
	message, ok := n.profiles.Type(messageType)
	if !ok {
		return fault.New(fault.UnsupportedSchema, "the profile %s is no longer enabled", file.ID)
	}
	// A relay gets no copy of a part that a link has taken. The copies would fill the
	// recipient's queue at the speed of the link, and a sync finds what the link loses.
	link := route.LinkAndRelays
	if messageType == filepart.PartType {
		link = route.LinkAlone
	}
	results, err := n.postUnqueued(ctx, to, link, now, unqueued{messageID, packet.Content{Type: messageType, SchemaDigest: message.Digest, Body: body}})
	if err != nil {
		return err
	}
	return results[0].Err
}

// recordFlight frees a packet that no relay accepted. After the last part, it makes the
// file's message due, so that it follows the parts.
func recordFlight(tx *store.Tx, sent fileStep, failure error, now int64) error {
	entry, found, err := tx.Outbox(sent.flight.FileID)
	if err != nil || !found || entry.State != store.Pending {
		return err
	}
	if failure == nil {
		entry.NextAttemptAt = now
		return tx.SaveOutbox(entry)
	}
	if code := fault.CodeOf(failure); code != "" {
		entry.LastError = string(code)
	}
	if sent.flight.Part == store.SyncPart {
		f, _, err := tx.SentFile(entry.Peer, entry.MessageID)
		if f.SyncDue = true; err != nil {
			return err
		}
		if err := tx.SaveFile(f); err != nil {
			return err
		}
	}
	return cmp.Or(tx.DeleteFlight(sent.flight.MessageID), tx.SaveOutbox(entry))
}

// sendCancellation tells the recipient to delete the parts of an abandoned file. After
// seven days the recipient has done that by itself.
func (n *Node) sendCancellation(ctx context.Context, f store.File, now int64) error {
	err := n.postTransfer(ctx, f.Peer, suite.NewMessageID(), filepart.CancelType, filepart.CancelBody(f.MessageID), now)
	if ctx.Err() != nil || isTransient(err) && now < max(f.StartedAt, f.UpdatedAt)+wire.OfflineWindowSeconds {
		return err
	}
	return n.store.Update(ctx, func(tx *store.Tx) error {
		f, found, err := tx.SentFile(f.Peer, f.MessageID)
		if f.State = store.FileEnded; err != nil || !found {
			return err
		}
		return tx.SaveFile(f)
	})
}
