package cli

import (
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/internal/failpoint"
)

// open opens the identity. With --forever it waits for a source that gives no
// passphrase: nobody is there to start the listener again.
func (l *listener) open(ctx context.Context) (*session, error) {
	for told := ""; ; {
		s, err := l.app.open(ctx)
		var source sourceError
		if !l.o.forever || !errors.As(err, &source) {
			return s, err
		}
		if err.Error() != told && ctx.Err() == nil {
			told = err.Error()
			l.app.warn("%v; it is tried again every %d s", err, foreverSeconds)
		}
		l.daemon.heard()
		select {
		case <-time.After(foreverSeconds * failpoint.Second()):
		case <-ctx.Done():
			return nil, hintf(context.Cause(ctx), "the source of the passphrase has given none: ace doctor says why")
		}
	}
}

// openAgain goes on with the signing key that another process has made.
func (l *listener) openAgain(ctx context.Context, s *session, why error) (*session, error) {
	l.replaced = true
	l.tellReconnect(why)
	l.use(nil)
	s.Close()
	return l.open(ctx)
}
