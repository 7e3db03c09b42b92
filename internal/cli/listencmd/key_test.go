package listencmd

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// A listener warns that its signing key expires, and resumes after another process
// creates a new one.
func TestListenBehindTheEndOfTheKey(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Must("--as", "bob", "identity", "delegate", "--not-after", "10d")
	p.Must("--as", "bob", "maintain")
	p.Must("--as", "alice", "pull")

	ctx, cancel := context.WithCancel(t.Context())
	o := p.IO("")
	out, said := &clitest.LockedBuffer{}, &clitest.LockedBuffer{}
	o.Out, o.Err = out, said
	ended := make(chan int, 1)
	go func() { ended <- clitest.Run(ctx, []string{"--as", "bob", "listen", "--json", "--forever"}, o) }()
	sees := func(b *clitest.LockedBuffer, want string) {
		t.Helper()
		for until := time.Now().Add(40 * time.Second); !strings.Contains(b.String(), want); time.Sleep(5 * time.Millisecond) {
			if time.Now().After(until) {
				t.Fatalf("no %s\n%s\n%s", want, out, said)
			}
		}
	}
	sees(out, `"event":"ready"`)
	sees(said, "the signing key expires")

	p.Ahead.Store(11 * clitest.Day)
	p.Must("--as", "bob", "identity", "delegate", "--no-publish") // the relay's Date header uses the system clock
	p.Must("--as", "bob", "publish")
	p.Must("--as", "alice", "publish")
	p.Must("--as", "alice", "permit", "renew", p.Bob) // her permit is void too
	sees(out, "another process has replaced the signing key")
	// The permit comes with the next upkeep or the next receipt.
	p.Eventually("alice has a permit by the new key", func() bool {
		p.Must("--as", "alice", "pull")
		return p.Must("--as", "alice", "permit", "list", "--jq", `.[] | select(.direction == "held") | .valid`) == "true"
	})
	p.Send("there")
	sees(out, `"message":"there"`)
	cancel()
	<-ended
}
