package command

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/news"
)

// failuresTimeout keeps a busy store from delaying the exit.
const failuresTimeout = time.Second

// Audience returns whom this command tells of failures, or "" if nobody would see them.
func (a *Invocation) Audience() news.Audience {
	inHandler := a.IO.Env("ACE_MESSAGE_ID") != ""
	switch {
	case a.Flags.Quiet, inHandler, a.Options.Command == "", strings.Contains(a.Options.Command, "__complete"):
		return ""
	case strings.HasSuffix(a.Options.Command, "wait news"):
		return "" // a model may get its output as the user's words, and a peer chooses the code of a rejection
	case a.IO.ErrTTY:
		return news.Person
	}
	return news.Script
}

// takeFailures warns of the failures when a session closes, except for one that the command
// reports as its outcome. A failure that cannot be written is kept for the next command.
func (a *Invocation) takeFailures(s *app.Session) {
	if a.Audience() == "" || strings.HasSuffix(a.Options.Command, "tui") { // the screen would cover the warning
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), failuresTimeout)
	defer cancel()
	news.NewReader(s).ShowFailures(ctx, a.Audience(), func(failures []news.Failure) error {
		lines := takenFailures(news.NewReader(s).DescribeFailures(slices.DeleteFunc(failures, news.NewReader(s).IsOutcome)))
		if last := a.failures.Load(); last != nil && slices.Equal(*last, lines) {
			return nil // an earlier session has printed them, and could not record that
		}
		if err := a.WriteWarnings(lines); err != nil {
			return err
		}
		a.failures.Store(&lines)
		return nil
	})
}

// takenFailures is the lines that the command has last printed.
type takenFailures []string

// WriteWarnings prints warnings and returns the error of standard error.
func (a *Invocation) WriteWarnings(lines []string) error {
	var text bytes.Buffer
	buffered := &Invocation{App: a.App, IO: a.IO, Flags: a.Flags, Codes: a.Codes}
	buffered.IO.Err = &text
	for _, line := range lines {
		buffered.printNotice(app.Remark{Level: app.LevelWarning, Text: line})
	}
	_, err := text.WriteTo(a.IO.Err)
	return err
}
