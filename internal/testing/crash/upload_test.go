package crash

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// uploadCase is two contacts and a file that travels as an upload.
type uploadCase struct {
	t          *testing.T
	p          place
	alice, bob *home
	to, source string
	digest     []byte
}

func newUploadCase(t *testing.T, p place, size int64) *uploadCase {
	c := &uploadCase{t: t, p: p, source: filepath.Join(t.TempDir(), "source")}
	c.alice, c.bob = acquainted(t, p)
	c.to, c.digest = c.bob.aceID(), writeRandom(t, c.source, size)
	return c
}

func (c *uploadCase) send(n int) []string {
	return []string{"send", c.to, "--file", c.source, "--request-id", fmt.Sprint(n), "--jq", ".message_id"}
}

// relayFiles returns the files that hold uploads at the relay.
func (p place) relayFiles() []string {
	list, _ := filepath.Glob(filepath.Join(p.data(), "relay.db-uploads", "*")) // the pattern is valid
	return list
}

func (h *home) copies() []string {
	list, _ := filepath.Glob(filepath.Join(h.dir, ".local/share/ace/identities/*/store.db-files/*"))
	return list
}

// settle pulls until no upload is left. A release that a kill has interrupted is repeated
// after a minute, so Alice's clock moves ahead.
func (c *uploadCase) settle() {
	c.t.Helper()
	c.bob.must("pull")
	c.alice.must("pull")
	env := c.alice.env
	c.alice.env = append(slices.Clip(env), "ACE_FAILPOINT_CLOCK=70")
	c.alice.must("maintain")
	c.alice.env = env
	if left := append(c.p.relayFiles(), c.alice.copies()...); len(left) > 0 {
		c.t.Errorf("content is left behind: %v", left)
	}
}

// wantDelivered checks that Bob has the file once, and that Alice knows it.
func (c *uploadCase) wantDelivered(id string) {
	c.t.Helper()
	if state := c.alice.must("file", "show", id, "--jq", ".state"); state != "delivered" {
		c.t.Errorf("alice sees the state %s", state)
	}
	if got := c.bob.must("inbox", "list", "--jq", fmt.Sprintf(`map(select(.message_id == %q)) | length`, id)); got != "1" {
		c.t.Fatalf("the file is %s times in the inbox", got)
	}
	saved := filepath.Join(c.bob.dir, id)
	c.bob.must("file", "save", id, "-o", saved)
	content, err := os.ReadFile(saved)
	if digest := sha256.Sum256(content); err != nil || !slices.Equal(digest[:], c.digest) {
		c.t.Errorf("the saved file differs: %v", err)
	}
}

// TestUploadedFileKilled kills the upload, the download and the release at every failpoint.
func TestUploadedFileKilled(t *testing.T) {
	t.Parallel()
	p := newPlace(t, program(t))
	defer p.serve(t)()
	c := newUploadCase(t, p, 150_000)
	files := 0
	kills := walk(t, append(slices.Clip(ioFailpoints), failpoint.Downloaded), func(n int) ([]step, func(int)) {
		return []step{{c.alice, c.send(n)}, {c.bob, []string{"pull"}}, {c.alice, []string{"pull"}}}, func(int) {
			c.settle()
			c.wantDelivered(c.alice.must(c.send(n)...))
			if files++; len(c.bob.copies()) != files {
				t.Errorf("bob has %d copies of %d files", len(c.bob.copies()), files)
			}
		}
	})
	enough(t, kills, 20)
}

// TestCancelOfUploadedFileKilled kills the cancellation, and its arrival, at every failpoint.
func TestCancelOfUploadedFileKilled(t *testing.T) {
	t.Parallel()
	p := newPlace(t, program(t))
	defer p.serve(t)()
	c := newUploadCase(t, p, 150_000)
	kills := walk(t, ioFailpoints, func(n int) ([]step, func(int)) {
		id := c.alice.must(c.send(n)...)
		if len(p.relayFiles()) == 0 {
			t.Fatal("the file was not uploaded")
		}
		return []step{{c.alice, []string{"file", "cancel", id}}, {c.bob, []string{"pull"}}}, func(int) {
			c.settle()
			if state, left := c.bob.must("file", "show", id, "--jq", ".code"), c.bob.copies(); state != "file_cancelled" || len(left) > 0 {
				t.Errorf("bob sees %s and has the copies %v", state, left)
			}
		}
	})
	enough(t, kills, 6)
}

// TestRelayKilledDuringFileUpload kills the relay as soon as it has a file for the upload.
func TestRelayKilledDuringFileUpload(t *testing.T) {
	t.Parallel()
	p := newPlace(t, program(t))
	relay := p.serveUntilKilled(t)
	c := newUploadCase(t, p, testsize.Rounds[int64](24<<20, 64<<20, 200_000_000))
	sender := c.alice.start(append(c.send(0), "--wait", "--timeout", "3m")...)
	for start := time.Now(); len(p.relayFiles()) == 0; time.Sleep(time.Millisecond) {
		if time.Since(start) > 6*waitLimit {
			t.Fatal("the upload has not begun")
		}
	}
	relay.kill(syscall.SIGKILL)

	p.serveUntilKilled(t)
	listener := c.bob.listen(nil)
	if err := sender.Wait(); err != nil {
		t.Fatalf("ace send: %v: %s", err, sender.Stderr)
	}
	listener.end(syscall.SIGTERM)
	c.settle()
	c.wantDelivered(c.alice.must(c.send(0)...))
}
