package app

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/config"
)

// configFollower has a listener go by the rules that its configuration has by now,
// beside whatever it does: what the owner denies since would be let in until
// somebody thought of starting it anew. A configuration that cannot be followed
// changes nothing: of that the owner is told once.
//
// The relay, the passphrase and how it prints are those of its start.
type configFollower struct {
	app     *App
	seen    []os.FileInfo // of the files when they were last looked at, nil for one that is not there
	loaded  []os.FileInfo // and when they were last read
	refused string        // what the owner was told
	stray   []string      // names with rules and no identity, of which the owner was told
}

// look takes over what the configuration says, and reports whether that is news. It
// takes files that have stood as they are since the last look: half of what an
// editor is writing is other rules.
func (f *configFollower) look(ctx context.Context, s *Session) (followed bool) {
	before, files := f.seen, f.files()
	f.seen = files
	if before == nil || !slices.EqualFunc(files, before, sameFile) || f.refused == "" && slices.EqualFunc(files, f.loaded, sameFile) {
		return false
	}
	f.loaded = files
	now, faults := f.app.parseConfig()
	err := cmp.Or(faults...)
	if err == nil {
		f.stray = f.app.WarnOfStrayRules(&now, f.stray)
	}
	next := f.app.Config().Rules(now, s.Identity().Name)
	if err == nil && reflect.DeepEqual(next, *f.app.Config()) {
		f.refused = ""
		return false
	}
	if err == nil {
		err = s.follow(ctx, &next)
	}
	if err != nil {
		f.tell(err)
		return false
	}
	f.app.loaded.Store(&next)
	f.refused = ""
	return true
}

func (f *configFollower) files() (files []os.FileInfo) {
	for _, path := range f.app.configFiles() {
		info, _ := os.Stat(path) // one that cannot be looked at is not read either
		files = append(files, info)
	}
	return files
}

func (f *configFollower) tell(err error) {
	if err.Error() != f.refused {
		f.refused = err.Error()
		f.app.Warn("the configuration has changed and cannot be followed, what it said before stays in force: %v", err)
	}
}

// settingsChanged reports whether another process has changed the settings. Where
// they cannot be read, those that are known stay.
func (s *Session) settingsChanged() bool {
	now, err := config.ReadSettings(s.Identity().Store.Dir())
	return err == nil && !reflect.DeepEqual(now, s.Identity().Settings)
}

func (s *Session) settingsPath() string {
	return filepath.Join(s.Identity().Store.Dir(), config.SettingsFile)
}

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
func (r *runner) followSettings(ctx context.Context) error {
	s := r.session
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
		if r.config.look(ctx, s) {
			r.on(Event{ConfigReloaded: true})
		}
		if !changed {
			continue
		}
		if r.CanReopen == nil || r.CanReopen(looks) {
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

// reloadSettings replaces the endpoint with one that has the settings on disk.
func (s *Session) reloadSettings(ctx context.Context) error {
	id, err := s.app.FindIdentity(s.Identity().Name)
	if err != nil {
		return err
	}
	return s.load(ctx, id, s.Keys(), nil)
}

// reloadKeys continues with the signing key that another process has made.
func (r *runner) reloadKeys(ctx context.Context) error {
	s, a := r.session, r.session.app
	unlock := func() error {
		s.reportAlive()
		id, err := a.FindIdentity(s.Identity().Name)
		if err != nil {
			return err
		}
		pass, err := a.passphraseIfEncrypted(ctx, id)
		if err != nil {
			return err
		}
		defer clear(pass)
		return s.load(context.WithoutCancel(ctx), id, nil, pass)
	}
	var err error
	if r.Forever {
		err = a.retrySource(ctx, unlock)
	} else {
		err = unlock()
	}
	if err != nil {
		return err
	}
	// The other process may not have registered the key, and the relay would refuse it.
	if _, err := s.Publish(ctx, core.PublishOptions{Unasked: true}); err != nil {
		a.Warn("the new signing key could not be published: %v", err)
	}
	return nil
}
