package relaycmd

import (
	"context"
	"io"
	"io/fs"
	"os"
	"time"
)

// parentInterval is how often the relay checks that its parent is alive. There
// is no portable notification.
const parentInterval = 250 * time.Millisecond

// endWithParent cancels ctx when the parent process exits, or when standard
// input is an otherwise unused pipe and is closed.
func (d *devRun) endWithParent(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	parent := os.Getppid()
	go func() {
		ticker := time.NewTicker(parentInterval)
		defer ticker.Stop()
		for os.Getppid() == parent {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
		}
		cancel()
	}()
	if o := d.o; !o.exec && o.seed != "-" && isPipe(d.IO.In) {
		go func() {
			// This read cannot be cancelled; it ends with the process.
			_, _ = io.Copy(io.Discard, d.IO.In)
			cancel()
		}()
	}
	return ctx, cancel
}

// isPipe reports whether r is a pipe or a socket. A background job reads
// /dev/null, whose immediate EOF must not stop the relay.
func isPipe(r io.Reader) bool {
	f, ok := r.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeSocket) != 0
}
