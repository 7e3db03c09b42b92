package command

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/internal/app"
)

// failuresTimeout keeps a busy store from delaying the exit.
const failuresTimeout = time.Second

// Audience returns whom this command tells of failures, or "" if nobody would see them.
func (a *Invocation) Audience() app.Audience {
	inHandler := a.IO.Env("ACE_MESSAGE_ID") != ""
	switch {
	case a.Flags.Quiet, inHandler, a.Options.Command == "", strings.Contains(a.Options.Command, "__complete"):
		return ""
	case strings.HasSuffix(a.Options.Command, "wait news"):
		return "" // a model may get its output as the user's words, and a peer chooses the code of a rejection
	case a.IO.ErrTTY:
		return app.Person
	}
	return app.Script
}

// takeFailures is called when a session closes. Finish prints the failures.
func (a *Invocation) takeFailures(s *app.Session) {
	if a.Audience() == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), failuresTimeout)
	defer cancel()
	if failures := s.TakeFailures(ctx, a.Audience()); len(failures) > 0 {
		a.failures.Store(&takenFailures{s, failures})
	}
}

type takenFailures struct {
	session *app.Session
	list    []app.Failure
}

// printFailures warns of the failures, except for one that the command's error reports.
func (a *Invocation) printFailures(err error) {
	taken := a.failures.Swap(nil)
	if taken == nil {
		return
	}
	if reported, ok := errors.AsType[app.OutcomeError](err); ok {
		taken.list = slices.DeleteFunc(taken.list, func(f app.Failure) bool { return f.MessageID == reported.MessageID })
	}
	for _, line := range taken.session.DescribeFailures(taken.list) {
		a.Warn("%s", line)
	}
}
