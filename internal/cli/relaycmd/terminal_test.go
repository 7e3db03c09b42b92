package relaycmd

import (
	"context"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestRelayAtATerminalSpeaksToAPerson(t *testing.T) {
	t.Parallel()
	s, shown := clitest.NewStage(t), &clitest.LockedBuffer{}
	o := s.IO("")
	o.Out, o.Err, o.OutTTY, o.ErrTTY, o.Columns, o.ErrColumns = shown, shown, true, true, 200, 200
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan int)
	go func() {
		ended <- clitest.Run(ctx, []string{"relay", "serve", "--self-signed", clitest.FreeAddress(t), "--registration", "closed"}, o)
	}()
	clitest.Eventually(t, "the relay is ready", func() bool { return strings.Contains(shown.String(), "is ready") })
	stop()
	<-ended
	for text, want := range map[string]bool{"ace relay backup": true, "has stopped": true, "{": false, "level=": false, "warning": false, "drain": false, "admin": false} {
		if strings.Contains(shown.String(), text) != want {
			t.Errorf("%q is shown: %v\n%s", text, !want, shown)
		}
	}
}
