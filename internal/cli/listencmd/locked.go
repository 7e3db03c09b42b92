package listencmd

import (
	"context"

	"github.com/ace-toolkit/ace/internal/app"
)

// waitsForUnlock reports whether err is a missing passphrase that this listener waits for.
// Only a systemd service waits, because systemd lets ace status report it.
func (l *listener) waitsForUnlock(err error) bool {
	return l.o.forever && l.daemon.manager.Socket != "" && app.NeedsUnlock(err)
}

// openWhenUnlocked calls open, and calls it again after ace unlock if the service needs that.
// The service holds no lock meanwhile, so other commands can receive.
func (l *listener) openWhenUnlocked(ctx context.Context, open func(context.Context) (*app.Session, error)) (*app.Session, error) {
	for {
		s, err := open(ctx)
		if !l.waitsForUnlock(err) {
			return s, err
		}
		if err := l.app.Services().AwaitUnlock(ctx, l.daemon.manager, err); err != nil {
			return nil, err
		}
	}
}
