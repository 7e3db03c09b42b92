package delivery

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/route"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// A file is one ordinary outbox message, which the recipient accepts once it has all
// of the content. An [uploader] moves that, or else parts do, which bypass the outbox.
// Each part is sent once, and again only after a sync has shown that it was lost or its
// relay is gone, so retries never fill the recipient's relay queue.

// ErrPeerLacksFiles means that the recipient has not enabled the file profile. Its code
// is unsupported_schema.
var ErrPeerLacksFiles = errors.New("the peer has not enabled the profile " + file.ID)

// checkFileMessage refuses the types of the file profile unless they come with content.
func checkFileMessage(m Message) error {
	hasFileType := m.Type == file.ID || m.Type == fileoffer.ID || filepart.Is(m.Type)
	if m.File == nil && !hasFileType {
		return nil
	}
	if m.File == nil || m.Type != file.ID {
		return fault.New(fault.InvalidArgument,
			"the type %s and a file to send belong together, and %s cannot be queued without one", file.ID, m.Type)
	}

	info, err := file.Decode(m.Body)
	if err != nil {
		return err
	}
	if info.Size != m.File.File.Size || info.SHA256 != m.File.SHA256 {
		return fault.New(fault.InvalidArgument, "the body describes another file")
	}
	return nil
}

// ensureTakesFiles fails unless the peer's descriptor lists the file profile. It looks
// the peer up again before it gives up, because the profile may be new.
func (o *outgoingFiles) ensureTakesFiles(ctx context.Context, id string, now int64) error {
	fileProfile := descriptor.Profile{ID: file.ID, Digest: file.Manifest().Digest}

	peer, err := o.n.peers.View(ctx, id, now)
	if err != nil {
		return err
	}
	if slices.Contains(peer.Agent.Profiles, fileProfile) {
		return nil
	}

	peer, err = o.n.peers.Refresh(ctx, peer, now)
	if err != nil {
		return err
	}
	if !slices.Contains(peer.Agent.Profiles, fileProfile) {
		return fault.Wrap(fault.UnsupportedSchema, ErrPeerLacksFiles)
	}
	return nil
}

// addFile attaches a staged copy to a new outbox entry.
func addFile(tx *store.Tx, e store.OutboxEntry, staged *store.Staged) error {
	f := staged.File
	f.MessageID = e.MessageID
	f.Peer = e.Peer
	f.StartedAt = e.CreatedAt
	f.Way = transfer.Undecided
	if f.Size <= transfer.MaxPacketFile {
		f.Way = transfer.ByParts
	}

	// Saving the route creates its row if this is the first file to the peer.
	fileRoute, err := tx.FileRoute(e.Peer)
	if err != nil {
		return err
	}
	if err := tx.SaveFileRoute(fileRoute); err != nil {
		return err
	}

	return tx.SaveFile(f)
}

// outgoingFiles has the state and the operations that a node's file senders and uploaders share.
type outgoingFiles struct {
	n             *Node
	work          chan struct{} // see Node.FileWork
	releaseFailed sync.Map      // by relay, when a release last failed
}

// FileWork receives a value when a [FileSender] may have something new to send.
func (n *Node) FileWork() <-chan struct{} { return n.files.work }

// AnnounceFileWork signals [Node.FileWork]. It does not block.
func (n *Node) AnnounceFileWork() {
	select {
	case n.files.work <- struct{}{}:
	default:
	}
}

// SendFile runs one round of a new [FileSender] for the peer of an outgoing file, and
// reports whether another round has work.
//
// Deprecated: Use [Node.NewFileSender], which keeps its state between rounds.
func (n *Node) SendFile(ctx context.Context, peer, _ string, now int64) (sent bool, err error) {
	clock := func() int64 { return now }
	if err := Uploads(n, clock).To(peer, HandOver).Choose(ctx); err != nil {
		return false, err
	}

	sender := n.NewFileSender(peer, HandOver, now)
	sent, err = sender.Round(ctx, now)
	if err != nil {
		return sent, err
	}
	return sent, sender.Skipped()
}

// FileMode is how much a [FileSender] leaves unconfirmed.
type FileMode int

const (
	// HandOver posts all that the relay has room for, because the sender is about to exit.
	HandOver FileMode = iota
	// Paced posts only what the recipient reads in about a second, so that other messages
	// do not wait behind the parts. It hands over the rest when the recipient is silent.
	Paced
)

const (
	// maxRoundFiles limits the files and the messages of one round.
	maxRoundFiles = 64
	// skipSeconds is how long a file that fails on its own is left out.
	skipSeconds = 60
	// busyDelay is the pause while another process posts to the same peer.
	busyDelay = 25 * time.Millisecond
)

// FileSender sends the files to one peer in rounds. All progress is in the store, so
// several processes may have one for the same peer. It is not safe for concurrent use.
type FileSender struct {
	n       *Node
	peer    string
	mode    FileMode
	started int64

	uploader *uploader // takes over the files whose parts fail; nil if there is none

	pace        transfer.Pace
	unconfirmed int64           // bytes after the last round
	announced   map[string]bool // files whose message it has attempted ahead of their parts
	checkAfter  int64           // when to check again that the parts' relay is still there
	refreshedAt int64           // when it last looked the peer up after a setback
	skip        skippedFiles
}

// skippedFiles are the files that fail for a reason of their own, and must not block the
// others.
type skippedFiles struct {
	ids   map[string]bool
	from  int64 // files of this size are too large for the route; 0 for none
	until int64
	err   error
}

// NewFileSender returns a sender for the files to a peer.
func (n *Node) NewFileSender(peer string, mode FileMode, now int64) *FileSender {
	return &FileSender{n: n, peer: peer, mode: mode, started: now, announced: map[string]bool{}}
}

// Skipped returns why a file is being left out, or nil.
func (s *FileSender) Skipped() error { return s.skip.err }

// skipFile leaves a file out of the next rounds. [FileSender.Skipped] reports the first cause.
func (s *FileSender) skipFile(id string, err error, now int64) {
	if s.skip.ids == nil {
		s.skip = skippedFiles{ids: map[string]bool{}, until: now + skipSeconds}
	}

	s.skip.ids[id] = true
	if s.skip.err == nil {
		s.skip.err = err
	}
}

func (s *FileSender) sizeLimit() int64 { return cmp.Or(s.skip.from, math.MaxInt64) }

// Round does the next piece of work: cancellations, or else due messages, or else parts. It
// reports whether more may follow at once. After an error, a later round repeats what has failed.
func (s *FileSender) Round(ctx context.Context, now int64) (more bool, err error) {
	if s.mode == Paced && now >= s.skip.until {
		s.skip = skippedFiles{}
	}
	start := time.Now()

	var cancelled []store.File
	var due []string
	err = s.n.store.View(ctx, func(tx *store.Tx) (err error) {
		cancelled, err = tx.FilesInState(s.peer, store.FileCancelling, maxRoundFiles)
		if err != nil {
			return err
		}
		due, err = tx.DueFileMessages(s.peer, now, maxRoundFiles)
		return err
	})
	if err != nil {
		return false, err
	}
	if len(cancelled) > 0 {
		return true, s.n.files.sendCancellations(ctx, cancelled, now)
	}

	attempted, messageBusy, err := s.attemptMessages(ctx, due, now)
	if err != nil {
		return true, err
	}
	if attempted {
		if s.uploader != nil {
			err = s.uploader.followOffers(ctx, due)
		}
		return true, reportRound(ctx, start, err)
	}

	offersDue, err := s.checkRelay(ctx, now)
	if err != nil {
		return false, err
	}
	if offersDue {
		return true, nil
	}

	return s.sendParts(ctx, start, messageBusy, now)
}

// sendParts plans and posts the parts of the round that began at start. messageBusy says that
// another process is attempting the message of a file.
func (s *FileSender) sendParts(
	ctx context.Context, start time.Time, messageBusy bool, now int64,
) (more bool, err error) {
	plan, err := s.plan(ctx, now)
	if err != nil {
		return false, err
	}

	switch {
	case plan.announce != "":
		s.announced[plan.announce] = true
		_, _, err = s.attemptMessages(ctx, []string{plan.announce}, now)
		return s.afterParts(ctx, err)

	case len(plan.flights) > 0:
		s.refreshAfterSetback(ctx, plan.flights[0], now)
		err = s.post(ctx, plan.flights, now)
		err = reportRound(ctx, start, err)
		return s.afterParts(ctx, err)

	case plan.changed:
		return true, nil

	case s.mode == HandOver && (messageBusy || plan.busy):
		// The caller needs the result of the other process before it exits.
		return true, backoff.Sleep(ctx, busyDelay)

	case plan.busy:
		return false, nil

	default:
		return false, s.whenIdle(ctx, plan.heardAt, now)
	}
}

// reportRound counts the time of a round as progress unless it has failed, and returns its
// error. A timeout then limits a silent relay, not the size or number of the files.
func reportRound(ctx context.Context, start time.Time, err error) error {
	if err == nil {
		progress.Report(ctx, time.Since(start))
	}
	return err
}

// attemptMessages attempts the messages of files. It reports whether it has attempted any,
// and whether another process is attempting one.
func (s *FileSender) attemptMessages(ctx context.Context, ids []string, now int64) (attempted, busy bool, err error) {
	var due []store.Due
	for _, id := range ids {
		if !s.skip.ids[id] {
			due = append(due, store.Due{MessageID: id, Peer: s.peer})
		}
	}
	if len(due) == 0 {
		return false, false, nil
	}

	results := s.n.AttemptRound(ctx, due, now)
	for i, result := range results {
		deletedMeanwhile := errors.Is(result.Err, fault.InvalidArgument)
		// An overdue entry stays due until upkeep expires it, so it must not count as work.
		staysDue := result.Done && result.Entry.NextAttemptAt <= now

		switch {
		case errors.Is(result.Err, fault.LockBusy):
			busy = true
		case errors.Is(result.Err, store.ErrDamaged), deletedMeanwhile:
			s.skipFile(due[i].MessageID, result.Err, now)
		case result.Err != nil:
			return true, busy, result.Err
		case !staysDue:
			attempted = true
		}
	}
	return attempted && !busy, busy, nil
}

// fileContent returns the content of a packet that bypasses the outbox.
func (o *outgoingFiles) fileContent(messageType string, body wire.Value) (packet.Content, error) {
	message, ok := o.n.profiles.Type(messageType)
	if !ok {
		return packet.Content{}, fault.New(fault.UnsupportedSchema, "the profile %s is no longer enabled", file.ID)
	}
	return packet.Content{Type: messageType, SchemaDigest: message.Digest, Body: body}, nil
}

// CancelFile tells a peer to delete the parts of a file that was abandoned, if that is
// still due.
func (n *Node) CancelFile(ctx context.Context, peer, id string, now int64) error {
	var f store.File
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		f, _, err = tx.SentFile(peer, id)
		return err
	})
	if err != nil {
		return err
	}

	if f.State != store.FileCancelling {
		return nil
	}
	return n.files.sendCancellations(ctx, []store.File{f}, now)
}

// sendCancellations tells the recipient to delete the parts of abandoned files. It gives
// up after seven days, or after a permanent failure.
func (o *outgoingFiles) sendCancellations(ctx context.Context, files []store.File, now int64) error {
	results, failure := o.postCancellations(ctx, files, now)

	var transientFailure error
	err := o.n.store.Update(ctx, func(tx *store.Tx) error {
		for i, f := range files {
			// A packet that was not attempted shares the failure of the one before it.
			attempted := i < len(results) && results[i].Done
			if attempted {
				failure = results[i].Err
			}

			giveUpAt := max(f.StartedAt, f.UpdatedAt) + wire.OfflineWindowSeconds
			if isTransient(failure) && now < giveUpAt {
				transientFailure = failure
				continue
			}
			if err := tx.FileNotified(f.MessageID); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return transientFailure
}

// postCancellations posts one cancellation for each file. All files have the same recipient.
func (o *outgoingFiles) postCancellations(ctx context.Context, files []store.File, now int64) ([]*attempt, error) {
	packets := make([]unqueued, len(files))
	for i, f := range files {
		content, err := o.fileContent(filepart.CancelType, filepart.CancelBody(f.MessageID))
		if err != nil {
			return nil, err
		}
		packets[i] = unqueued{messageID: suite.NewMessageID(), content: content}
	}
	return o.n.postUnqueued(ctx, files[0].Peer, route.LinkAndRelays, now, packets...)
}
