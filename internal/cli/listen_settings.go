package cli

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/ace-toolkit/ace/core"
)

// settingsInterval is how often a listener looks whether the settings of its
// identity are still those that it goes by, and whether a command still runs.
const settingsInterval = time.Second

// errSettingsChanged ends the listening with the settings of its start. It goes on
// with those that another command has made: what the old ones say would be
// published in their place at the next upkeep, a card that was closed since as
// open again (05#delivery-permits).
var errSettingsChanged = errors.New("another command has changed the settings")

// followSettings takes over the rules of the configuration, and waits until the
// settings have changed, and then until no command of --exec runs: one may have
// changed them itself, and is not cut off for that.
func (l *listener) followSettings(ctx context.Context, s *session) error {
	tick := time.NewTicker(settingsInterval)
	defer tick.Stop()
	var seen os.FileInfo
	looks := 0 // since the settings have changed
	for changed := false; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if info, err := os.Stat(s.settingsPath()); err == nil && !changed && !sameFile(info, seen) {
			seen, changed = info, s.settingsChanged()
		}
		if l.config.look(ctx, s) {
			l.onConfig()
		}
		if !changed {
			continue
		}
		if l.drained(looks) {
			return errSettingsChanged
		}
		looks++
	}
}

// sameFile reports whether a file is the one that was seen. Each change makes
// another.
func sameFile(info, seen os.FileInfo) bool {
	if info == nil || seen == nil {
		return info == nil && seen == nil
	}
	return os.SameFile(info, seen) && info.ModTime().Equal(seen.ModTime()) && info.Size() == seen.Size()
}

// A listener with other settings lets no command begin for drainLooks of each
// drainEvery looks: short ones have ended by then, and a long one holds up those of
// other senders no longer.
const (
	drainLooks = 10
	drainEvery = 60
)

// drained reports whether no command of --exec runs, and none begins.
func (l *listener) drained(looks int) bool {
	q := l.queue.Load()
	if q == nil {
		return true
	}
	q.Hold(looks%drainEvery < drainLooks || !q.Busy())
	return !q.Busy()
}

// reopen goes on with the settings as they are now.
func (l *listener) reopen(ctx context.Context, s *session) (*session, error) {
	l.tellReconnect(errSettingsChanged)
	return s.reopen(ctx)
}

func (l *listener) tellReconnect(why error) {
	l.on(core.Event{Connection: &core.ConnectionEvent{State: "reconnecting", Reason: why.Error()}})
}
