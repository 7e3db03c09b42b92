package send

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

const (
	// keyCheckGrace is how long a finished send waits for the home relay's answer about
	// the keys. An unresponsive home relay must not block sending to other relays.
	keyCheckGrace = 2 * time.Second
	// keyCheckSeconds is how long a check that found nothing covers further sends.
	keyCheckSeconds = 60
	// keyCheckFile is an empty file in the identity's folder. Its modification time is
	// that of the last such check. Losing it only causes another check.
	keyCheckFile = ".keys-checked"
)

func (s *Sender) keyCheckPath() string { return filepath.Join(s.Identity().Store.Dir(), keyCheckFile) }

func (s *Sender) noteKeysChecked(now time.Time) {
	if os.WriteFile(s.keyCheckPath(), nil, 0o600) == nil {
		os.Chtimes(s.keyCheckPath(), now, now)
	}
}

// checkKeys asks the home relay in the background whether the keys were replaced
// elsewhere, unless it was asked recently. Sending is not authenticated, so it cannot
// reveal that. The caller must call finish, which waits for a possible warning.
func (s *Sender) checkKeys(ctx context.Context) (finish func()) {
	now := time.Unix(s.Now(), 0)
	if info, err := os.Stat(s.keyCheckPath()); err == nil && now.Sub(info.ModTime()).Abs() < keyCheckSeconds*time.Second {
		return func() {}
	}
	if len(s.Neighbours(ctx)) > 0 { // a silent relay must not delay a direct link
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	endpoint, done, release := s.Endpoint(), make(chan struct{}), s.Hold()
	go func() {
		defer close(done)
		defer release()
		if endpoint.KeysReplaced(ctx) {
			s.app.Warn("your keys were replaced on another machine, so peers may drop this message and no receipt will arrive here. If that was you, use that machine. If not, run ace identity recover")
		} else {
			s.noteKeysChecked(now)
		}
	}()
	return func() {
		defer cancel()
		defer time.AfterFunc(keyCheckGrace, cancel).Stop()
		<-done
	}
}
