package cli

import "context"

// targetError is the line of a target for which a command failed.
type targetError struct {
	Target string `json:"target"`
	Error  report `json:"error"`
}

// reported is the end of a command whose errors have been printed.
type reported struct{ status int }

func (e *reported) Error() string { return "the errors have been printed" }

// forEach does the same for several targets. One failure does not keep the
// others from being tried, and the worst decides the exit status.
func (a *app) forEach(ctx context.Context, targets []string, do func(target string) error) error {
	if len(targets) == 1 {
		return do(targets[0])
	}
	t := &several{app: a, worst: exitOK}
	for _, target := range targets {
		err := do(target)
		if err != nil && ctx.Err() != nil {
			return err
		}
		if err := t.tell(target, err); err != nil {
			return err
		}
	}
	return t.end()
}

// several tells what failed of several targets.
type several struct {
	*app
	worst int // exit status
}

// tell tells of one, if it failed. The error is that of telling.
func (s *several) tell(target string, err error) error {
	if err == nil {
		return nil
	}
	if status := exitOf(err); worse(status, s.worst) {
		s.worst = status
	}
	if s.flags.json {
		return s.printJSON(targetError{target, newReport(err, s.Options.Command)})
	}
	s.printError(withHint(err, "this was about %s", target))
	return nil
}

func (s *several) end() error {
	if s.worst == exitOK {
		return nil
	}
	return &reported{s.worst}
}

// worse orders exit statuses: what is not authentic before what is refused,
// that before a failure of this machine, that before what may pass.
func worse(a, b int) bool { return weight(a) > weight(b) }

func weight(status int) int {
	switch {
	case status == exitOK:
		return 0
	case status == exitNotAuthentic:
		return 5
	case status/10 == exitPermanent/10:
		return 4
	case status/10 == exitLocal/10:
		return 3
	case status/10 == exitTransient/10:
		return 2
	}
	return 6
}
