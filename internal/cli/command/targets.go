package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// TargetError is the line of a target for which a command failed.
type TargetError struct {
	Target string        `json:"target"`
	Error  apperr.Report `json:"error"`
}

// Reported carries the exit status of a command that has already printed its errors.
type Reported struct{ Status int }

func (e *Reported) Error() string { return "the errors have been printed" }

// ForEach calls do for every target, even after a failure. The most severe failure
// sets the exit status.
func (a *Invocation) ForEach(ctx context.Context, targets []string, do func(target string) error) error {
	if len(targets) == 1 {
		return do(targets[0])
	}
	t := &Batch{Invocation: a, Worst: apperr.ExitOK}
	for _, target := range targets {
		err := do(target)
		if err != nil && ctx.Err() != nil {
			return err
		}
		if err := t.Record(target, err); err != nil {
			return err
		}
	}
	return t.End()
}

// Batch reports the failures of a command with several targets.
type Batch struct {
	*Invocation
	Worst int // exit status
}

// Record prints the failure of one target, if any. It returns only output errors.
func (s *Batch) Record(target string, err error) error {
	if err == nil || errors.Is(err, errOutput) {
		return err
	}
	if status := apperr.ExitOf(err); apperr.Worse(status, s.Worst) {
		s.Worst = status
	}
	if s.Flags.JSON {
		return s.PrintJSON(TargetError{s.hideSecrets(target), s.report(err)})
	}
	s.printError(apperr.DefaultHint(err, "the command failed for %s", target))
	return nil
}

// Report records the failure of one target, for a caller that prints its own result.
// Without --json it also prints the error.
func (s *Batch) Report(target string, err error) *apperr.Report {
	report := s.report(err)
	if apperr.Worse(report.Exit, s.Worst) {
		s.Worst = report.Exit
	}
	if !s.Flags.JSON {
		s.printError(fmt.Errorf("%s: %w", target, err))
	}
	return &report
}

// End returns a [Reported] error if any target failed.
func (s *Batch) End() error {
	if s.Worst == apperr.ExitOK {
		return nil
	}
	return &Reported{s.Worst}
}
