package rooms

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/sys/progress"
	"github.com/ace-toolkit/ace/internal/text/advice"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// refreshTimeout limits each network step that precedes a command.
const refreshTimeout = 10 * time.Second

// Refresh fetches from the relay, so that the caller acts on the newest roster, and runs the
// upkeep that is due. It does nothing if another process receives. A failure is a warning.
func (r Service) Refresh(ctx context.Context) {
	ctx, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	r.receive(ctx, context.WithTimeout, "the list of members may be out of date", func(core.Message) bool { return true })
}

// Exchange is [Service.Refresh] for a caller that reads the room with a typed name or ID. It
// also sends what is waiting. On a slow line it waits for all messages, but not for a download.
func (r Service) Exchange(ctx context.Context, typed string) {
	ctx, cancel := r.s.App().Deadline(ctx)
	defer cancel()
	typed = userinput.Trim(typed)
	r.receive(ctx, progress.WithTimeout, "new posts may be missing", func(m core.Message) bool { return m.RoomID != typed && !strings.EqualFold(m.Room, typed) })
	if ctx.Err() == nil {
		r.warnOfFailure(ctx, r.sendDue(ctx), "some posts may stay queued, because sending")
	}
}

// timeoutFunc is [context.WithTimeout], or [progress.WithTimeout] to wait for a slow line.
type timeoutFunc func(context.Context, time.Duration) (context.Context, context.CancelFunc)

// receive fetches messages, runs the upkeep that is due, and continues the downloads. It warns
// of a risk if it fails, and points to the fetched messages that the caller does not show.
func (r Service) receive(ctx context.Context, withTimeout timeoutFunc, risk string, unshown func(core.Message) bool) {
	if r.s.Relay() == "" {
		return
	}
	fetched := 0
	count := func(e core.Event) {
		if e.Message != nil && unshown(*e.Message) {
			fetched++
		}
	}
	finishUpkeep := r.s.UpkeepAroundPull(ctx)
	fetching, cancel := withTimeout(ctx, refreshTimeout)
	defer cancel()
	_, err := r.s.FetchMessages(fetching, 0, count)
	finishUpkeep(err)
	if err == nil && r.hasTransfers(ctx) {
		downloading, cancel := context.WithTimeout(ctx, refreshTimeout)
		defer cancel()
		risk = "a file may be missing"
		_, err = r.s.Fetch(downloading, 0, count)
	}
	if !errors.Is(err, fault.LockBusy) {
		r.warnOfFailure(ctx, err, risk+", because fetching")
	} else if problem := r.s.Receiver().Problem(); problem != "" {
		r.s.App().Warn("%s: %s; see %s", risk, problem, r.s.Command("status"))
	}
	if fetched > 0 {
		r.s.App().Say("fetched %s; see ace inbox", view.Count(fetched, "message"))
	}
}

// hasTransfers reports whether a file waits for its download, or an upload for its release.
func (r Service) hasTransfers(ctx context.Context) (found bool) {
	_ = r.s.Endpoint().Store().View(ctx, func(tx *store.Tx) error { // the caller's next query reports a broken store
		downloads, err := tx.Uploads().Downloads()
		unused, err2 := tx.Uploads().Unused(r.s.Now())
		found = len(downloads)+len(unused) > 0
		return errors.Join(err, err2)
	})
	return found
}

// sendDue attempts the queued messages and files that are due.
func (r Service) sendDue(ctx context.Context) error {
	messages, cancel := progress.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	if _, err := r.s.Endpoint().RetryDue(messages); err != nil {
		return err
	}
	files, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	return r.s.Endpoint().SendFiles(files)
}

// warnOfFailure completes the sentence that starts with step, unless the step succeeded or was interrupted.
func (r Service) warnOfFailure(ctx context.Context, err error, step string) {
	switch {
	case err == nil, errors.Is(ctx.Err(), context.Canceled):
	case ctx.Err() != nil, errors.Is(err, context.DeadlineExceeded):
		r.s.App().Warn("%s did not finish in time; to wait longer: %s", step, r.s.Command("pull"))
	default:
		r.s.App().Warn("%s failed: %v; %s", step, err, r.s.Reader().Render(advice.New("", stepAfter(err))))
	}
}

// stepAfter returns the next step after a failure to send or to fetch.
func stepAfter(err error) advice.Step {
	if step, ok := apperr.StepFor(err); ok {
		return step
	}

	pullWouldFail := fault.CodeOf(err).Category() != fault.Transient
	if hint := apperr.NewReport(err, "").Hint; pullWouldFail && hint != "" {
		return advice.You.Must(hint)
	}
	return advice.You.Must("to try again", "pull")
}
