package command

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// screen collects what a terminal receives.
type screen struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *screen) Write(data []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(data)
}

func TestProgress(t *testing.T) {
	t.Parallel()
	const erase, plain = "\r\x1b[K", "result\nquestion: \n"
	for name, c := range map[string]struct {
		change func(*Invocation)
		want   string
	}{
		"terminal": {func(*Invocation) {}, "\rworking (1s)\x1b[K\r" + erase + plain + "\rreading: 1.5 MB (1s)\x1b[K\r" + erase},
		"pipe":     {func(a *Invocation) { a.IO.ErrTTY = false }, plain},
		"quiet":    {func(a *Invocation) { a.Flags.Quiet = true }, plain},
		"json":     {func(a *Invocation) { a.Flags.JSON = true }, plain},
	} {
		bubble.Test(t, func(t *testing.T) {
			var s screen
			a := NewInvocation(IO{Out: &s, Err: &s, OutTTY: true, ErrTTY: true, ErrColumns: 80, Getenv: func(string) (string, bool) { return "", false }})
			c.change(a)
			a.StartProgress("quick").Stop()
			p := a.StartProgress("working")
			time.Sleep(progressDelay + progressInterval/2)
			fmt.Fprintln(a.IO.Out, "result")
			fmt.Fprint(a.IO.Err, "question: ")
			time.Sleep(progressInterval)
			fmt.Fprintln(a.IO.Err)
			io.Copy(io.Discard, p.Reader("reading", strings.NewReader(strings.Repeat("x", 1_500_000))))
			time.Sleep(progressInterval)
			p.Stop()
			if got := s.text.String(); got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}
