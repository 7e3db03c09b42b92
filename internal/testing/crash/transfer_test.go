package crash

import (
	"bytes"
	"crypto/sha256"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// TestFileTransferKilled kills the sender, the relay and the recipient during one
// transfer by parts.
func TestFileTransferKilled(t *testing.T) {
	t.Parallel()
	size := testsize.Rounds[int64](24<<20, 64<<20, 200_000_000)
	p := newPlace(t, program(t))
	if err := os.WriteFile(p.config(), []byte("uploads.mode = 'off'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	relay := p.serveUntilKilled(t)
	alice, bob := newHome(t, p).init(), newHome(t, p).init("--contact", "open", "--accept", "text")
	alice.must("connect", bob.aceID())
	bob.must("pull")
	alice.must("pull")
	source := filepath.Join(alice.dir, "source")
	want := writeRandom(t, source, size)
	send := []string{"send", bob.aceID(), "--file", source, "--request-id", "once", "--wait", "--timeout", "3m"}

	// The recipient is suspended meanwhile, so that the transfer cannot finish first.
	listener := bob.listen(nil)
	sender := alice.start(send...)
	bob.awaitBytes(size / 16)
	_ = listener.process.Signal(syscall.SIGSTOP)
	_ = sender.Process.Kill()
	_ = sender.Wait()

	sender = alice.start(send...)
	_ = listener.process.Signal(syscall.SIGCONT)
	bob.awaitBytes(size / 4)
	_ = listener.process.Signal(syscall.SIGSTOP)
	relay.kill(syscall.SIGKILL)

	p.serveUntilKilled(t)
	_ = listener.process.Signal(syscall.SIGCONT)
	bob.awaitBytes(size / 2)
	listener.end(syscall.SIGKILL)

	bob.listen(nil)
	if err := sender.Wait(); err != nil {
		t.Fatalf("ace send: %v: %s", err, sender.Stderr)
	}
	if sent, got := alice.must("outbox", "list", "--jq", "length"), bob.must("inbox", "--jq", "length"); sent != "1" || got != "1" {
		t.Fatalf("the outbox has %s messages and the inbox %s, want one each", sent, got)
	}
	digest := sha256.New()
	save := bob.command("file", "save", bob.must("file", "list", "--jq", ".[0].message_id"), "-o", "-")
	save.Stdout = digest
	if err := save.Run(); err != nil || !bytes.Equal(digest.Sum(nil), want) {
		t.Errorf("the saved file differs: %v: %s", err, save.Stderr)
	}
}

// serveUntilKilled starts the relay. The end of the test kills it at the latest.
func (p place) serveUntilKilled(t *testing.T) *relay {
	t.Helper()
	r, err := p.start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.kill(syscall.SIGKILL) })
	if !r.waitReady(t.Context()) {
		t.Fatalf("no ready line: %s", r.stderr)
	}
	return r
}

func (h *home) command(args ...string) *exec.Cmd {
	c := exec.CommandContext(h.t.Context(), h.p.binary, args...)
	c.Env, c.Stderr = h.env, &tail{}
	return c
}

func (h *home) start(args ...string) *exec.Cmd {
	h.t.Helper()
	c := h.command(args...)
	if err := c.Start(); err != nil {
		h.t.Fatal(err)
	}
	return c
}

// awaitBytes waits until that much of the only file has arrived.
func (h *home) awaitBytes(least int64) {
	h.t.Helper()
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		done, _ := strconv.ParseInt(h.must("file", "list", "--jq", ".[0].done // 0"), 10, 64)
		if done >= least {
			h.t.Logf("%d bytes after %s", done, time.Since(start).Round(time.Millisecond))
			return
		}
		if time.Since(start) > 6*waitLimit {
			h.t.Fatalf("only %d of %d bytes have arrived", done, least)
		}
	}
}

// writeRandom creates a file and returns its SHA-256.
func writeRandom(t *testing.T, path string, size int64) []byte {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	digest := sha256.New()
	if _, err := io.CopyN(io.MultiWriter(f, digest), rand.NewChaCha8([32]byte{}), size); err != nil {
		t.Fatal(err)
	}
	return digest.Sum(nil)
}
