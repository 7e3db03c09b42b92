package command

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// A view waits for at most the sum of these times.
const (
	viewFetchTimeout = 1800 * time.Millisecond
	viewFetchGrace   = 200 * time.Millisecond // for a cancelled fetch to release the receive lock
)

// FetchFirst fetches before a view is shown as text on a terminal, unless another process receives.
// It reports whether it has fetched everything, and warns if the view may not be current. The
// caller calls finish after its output, because a cancelled fetch may still be sending receipts.
func (a *Invocation) FetchFirst(ctx context.Context, s *app.Session) (fetched bool, finish func()) {
	var running sync.WaitGroup
	if !a.IO.OutTTY || a.Flags.JSON || s.Relay() == "" {
		return false, running.Wait
	}

	// A mere view must not move a restored identity to this machine.
	if _, restored, _ := s.Identity().Store.Restored(); restored {
		a.warnNotCurrent(s, "nothing was fetched since the restore; run "+s.Command("pull"))
		return false, running.Wait
	}

	changes := rooms.Of(s).Follow(ctx)
	err := fetchBriefly(ctx, s, &running)
	_ = changes.Show(ctx, func(entries []rooms.Entry) error { // the view reports a failing store
		for _, line := range rooms.Of(s).Announce(ctx, entries) {
			a.Say("%s", line)
		}
		return nil
	})

	switch {
	case err == nil, ctx.Err() != nil:
	case errors.Is(err, fault.LockBusy):
		if problem := s.Receiver().Problem(); problem != "" {
			a.warnNotCurrent(s, problem)
		}
	case errors.Is(err, errFetchUnfinished):
		a.warnNotCurrent(s, "fetching did not finish; to wait longer, run "+s.Command("pull"))
	default:
		a.warnNotCurrent(s, "fetching failed: "+apperr.NewReport(err, "").Message+"; to try again, run "+s.Command("pull"))
	}
	return err == nil, running.Wait
}

var errFetchUnfinished = errors.New("the fetch did not finish")

// fetchBriefly fetches in a goroutine of running, and cancels it after viewFetchTimeout. It sets
// no deadline, because a pull sends no receipts in the last seconds before one.
func fetchBriefly(ctx context.Context, s *app.Session, running *sync.WaitGroup) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	result := make(chan error, 1)
	running.Go(func() {
		report, err := s.Fetch(ctx, 0, func(core.Event) {})
		if err == nil && (report.Held || report.Stopped != "") {
			err = errFetchUnfinished
		}
		result <- err
	})

	select {
	case err := <-result:
		return err
	case <-time.After(viewFetchTimeout):
		cancel()
	}

	select {
	case <-result:
	case <-time.After(viewFetchGrace):
	}
	return errFetchUnfinished
}

func (a *Invocation) warnNotCurrent(s *app.Session, cause string) {
	age := ""
	if at, _ := s.LastFetched(); at != 0 {
		age = " (last fetched " + a.NewPage(nil).At(at) + ")"
	}
	a.Warn("this may not be current%s: %s", age, termtext.Line(cause))
}
