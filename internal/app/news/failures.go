package news

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

const (
	// maxFailureLines is how many failures are described before the rest are counted.
	maxFailureLines = 3
	// fetchGraceSeconds is the time to fetch receipts at start-up, so that a delivered
	// message is not reported as expired.
	fetchGraceSeconds = 3
	// overdueCheck is how often a session whose store does not change looks for failures.
	overdueCheck = time.Minute
)

// Failure is a message that expired or was rejected, or a contact that has lapsed.
type Failure struct {
	store.News
	PeerName string // "" for none
	Room     string // the name of the room if the message is a copy of a post, or ""
	PostID   string // the ID of that post, by which people know it
	// Retryable is set for a message that [send.Sender.Retry] can queue again.
	Retryable bool
	// ContactEnded is set for a message that expired because a membership in a room has ended.
	ContactEnded bool
	// Unchecked is set for an expired message if the relay has not been reached since, so
	// that its receipt may be waiting there.
	Unchecked bool
	// Restored is set for a message that a backup has stopped.
	Restored bool
	// Resumes is set for a lapsed contact that a sealed permit is expected to bring back.
	Resumes bool
}

// ShowFailures calls show with the failures that an audience has not been told of, if there
// are any. They count as told only after show has succeeded.
func (s *Reader) ShowFailures(ctx context.Context, to Audience, show func([]Failure) error) {
	_, _ = s.Cursor(to).Show(ctx, func(n *Update) error { // a later call repeats them
		if failures := s.Failures(ctx, n); len(failures) > 0 {
			return show(failures)
		}
		return nil
	})
}

// Failures returns the failures of a notice, except those that are over: a message that has
// been delivered or queued again, and a contact that works again. A failed lookup hides none.
func (s *Reader) Failures(ctx context.Context, notice *Update) (failures []Failure) {
	defer s.Hold()()
	for _, n := range notice.News {
		f, over := Failure{News: n}, false
		_ = s.Endpoint().Store().View(context.WithoutCancel(ctx), func(tx *store.Tx) (err error) {
			if f.PeerName, err = tx.NameFor(n.Peer, n.MessageID); err == nil {
				over, err = f.examine(tx, s.Now())
			}
			return err
		})
		if f.Room != "" && f.Retryable && !f.Unchecked { // a retry needs both memberships
			if in, found, _ := (room.Rooms{Endpoint: s.Endpoint()}).Find(ctx, f.Room); found && (in.State != room.Joined || !in.Has(f.Peer)) {
				f.ContactEnded, f.Retryable = true, false
			}
		}
		if !over {
			failures = append(failures, f)
		}
	}
	return failures
}

// examine fills in what the store says of the failure, and reports whether the failure is over.
func (f *Failure) examine(tx *store.Tx, now int64) (over bool, err error) {
	if f.Kind == store.NewsLapsed {
		until, err := tx.ReconnectUntil(f.Peer)
		f.Resumes = until > now
		return err == nil && until == 0, err
	}
	e, ok, err := tx.Outbox(f.MessageID)
	if p, isPost := room.ParsePost(e.Type, e.ThreadID); isPost && err == nil {
		if f.Room, err = tx.Name(room.Address(p.Room)); err != nil {
			return false, err
		}
		if f.PostID, err = tx.PostIDOf(f.Peer, f.MessageID); err != nil {
			return false, err
		}
	}
	if ok && f.Kind == store.NewsRejected && f.Code == string(fault.UnknownPrekey) {
		f.Retryable, err = tx.IsUndecrypted(f.MessageID)
		return e.State != store.Rejected, err
	}
	if !ok || f.Kind != store.NewsExpired {
		return false, err
	}
	f.Unchecked, f.Restored = e.State == store.Pending, e.Restored
	if f.ContactEnded = e.Reason == delivery.ReasonRevoked && !e.Abandoned; f.ContactEnded {
		return e.State != store.Expired || e.SettledAt != f.At, nil
	}
	pastDeadline := e.ValidUntil != 0 && now >= e.ValidUntil
	f.Retryable = !app.NeedsThread(e.Type) && !pastDeadline
	if e.Type == file.ID && !f.Unchecked {
		f.Retryable, err = tx.CanReopenFile(f.MessageID)
	}
	e = delivery.AsOf(e, now)
	return e.State != store.Expired || e.SettledAt != f.At, err
}

// IsOutcome reports whether the command reports f as its own result.
func (s *Reader) IsOutcome(f Failure) bool {
	return f.MessageID != "" && f.MessageID == s.OutcomeID()
}

// DescribeFailures returns one sentence for each of the first failures, and one for the rest.
func (s *Reader) DescribeFailures(failures []Failure) (lines []string) {
	for _, f := range failures[:min(len(failures), maxFailureLines)] {
		lines = append(lines, termtext.Line(s.describeNews(f)))
	}
	if rest := failures[len(lines):]; len(rest) > 0 {
		where := "ace outbox list"
		if slices.ContainsFunc(rest, func(f Failure) bool { return f.Kind == store.NewsLapsed }) {
			where += " and ace status"
		}
		lines = append(lines, fmt.Sprintf("%d more messages or contacts have failed; see %s", len(rest), where))
	}
	return lines
}

func (s *Reader) describeNews(f Failure) string {
	peer, id := cmp.Or(f.PeerName, view.ShortID(f.Peer)), shortID(cmp.Or(f.PostID, f.MessageID))
	if f.Room != "" {
		peer += " in room " + f.Room
	}
	ace := func(args string) string { return s.app.CommandLine(s.app.Options.Identity, args) }
	const resumes = "it resumes by itself as you both keep using ace; to see how soon:"
	why := ace("why " + view.ShellQuote(cmp.Or(f.PeerName, f.Peer)))
	switch {
	case f.Kind == store.NewsExpired && id == "":
		return fmt.Sprintf("a message to %s expired without a receipt, and has since been deleted", peer)
	case f.Kind == store.NewsRejected && id == "":
		return fmt.Sprintf("a message to %s was rejected (%.64s), and has since been deleted", peer, f.Code)
	case f.ContactEnded:
		return fmt.Sprintf("message %s to %s has no receipt and is not retried, because you no longer share a room", id, peer)
	case f.Unchecked && !f.Retryable:
		return fmt.Sprintf("message %s to %s expired, and no receipt has been fetched; if %s finds none, send it again as a new message", id, peer, ace("pull"))
	case f.Unchecked:
		return fmt.Sprintf("message %s to %s expired, and no receipt has been fetched; to look for one, and otherwise send it again: %s", id, peer, ace("outbox retry "+id))
	case f.Restored && !f.Retryable:
		return fmt.Sprintf("message %s to %s had no receipt when your backup was made, and may or may not have arrived; "+
			"ask before you send it again as a new message; to see what it was: %s", id, peer, ace("outbox show "+id))
	case f.Kind == store.NewsExpired && !f.Retryable:
		return fmt.Sprintf("message %s to %s expired without a receipt; send it again as a new message; to see what it was: %s", id, peer, ace("outbox show "+id))
	case f.Restored:
		return fmt.Sprintf("message %s to %s had no receipt when your backup was made, and may or may not have arrived; to send it again: %s", id, peer, ace("outbox retry "+id))
	case f.Kind == store.NewsExpired:
		return fmt.Sprintf("message %s to %s expired without a receipt; to send it again: %s", id, peer, ace("outbox retry "+id))
	case f.Kind == store.NewsRejected && f.Retryable:
		return fmt.Sprintf("message %s to %s could not be opened, perhaps on an old machine; ace sends it again when the recipient renews its keys; to send it now: %s", id, peer, ace("outbox retry "+id))
	case f.Kind == store.NewsRejected && (f.Code == string(file.NoSpace) || f.Code == string(file.TooLarge)):
		again := ace("send " + view.ShellQuote(cmp.Or(f.PeerName, f.Peer)) + " --file FILE")
		return fmt.Sprintf("file %s to %s was rejected (%s); when the recipient has made space or raised its limit, send it again: %s", id, peer, f.Code, again)
	case f.Kind == store.NewsRejected:
		return fmt.Sprintf("message %s to %s was rejected (%.64s); see %s", id, peer, f.Code, ace("outbox show "+id))
	case !f.Resumes:
		return fmt.Sprintf("your contact with %s has lapsed, so you cannot write to it; ask it for a new link or invitation", peer)
	case s.Identity().Settings.Reconnect:
		return fmt.Sprintf("your contact with %s has lapsed, so your messages to it are queued; %s %s", peer, resumes, why)
	}
	return fmt.Sprintf("your contact with %s has lapsed, so your messages do not reach it yet; %s %s", peer, resumes, why)
}

// Reporter returns the task for the Reporter of [app.RunOptions] that tells an audience of
// failures. It returns nil for the audience "".
func (s *Reader) Reporter(to Audience) func(context.Context, func(app.Event)) {
	if to == "" {
		return nil
	}
	return func(ctx context.Context, on func(app.Event)) { s.reportFailures(ctx, to, on) }
}

func (s *Reader) reportFailures(ctx context.Context, to Audience, on func(app.Event)) {
	if s.hasOverdue(ctx) && backoff.Sleep(ctx, fetchGraceSeconds*failpoint.Second()) != nil {
		return
	}
	changes := s.Changes(ctx) // closed when ctx ends
	for ok := true; ok; {
		s.ShowFailures(ctx, to, func(failures []Failure) error {
			shown := make(chan error, 1)
			on(app.Event{Failures: s.DescribeFailures(failures), Shown: func(err error) { shown <- err }})
			select {
			case err := <-shown:
				return err
			case <-ctx.Done():
			}
			select {
			case err := <-shown:
				return err
			default: // a session that is ending may drop the event
				return ctx.Err()
			}
		})
		select {
		case _, ok = <-changes:
		case <-time.After(overdueCheck):
		}
	}
}
