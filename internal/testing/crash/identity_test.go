package crash

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// keyHome is a home with one unpublished identity, alice.
type keyHome struct {
	t            *testing.T
	binary, home string
	env          []string
}

// cheapKeys lowers the scrypt cost of key files, for tests that do not check
// it.
const cheapKeys = "ACE_FAILPOINT_CHEAP_KEYS=1"

func newKeyHome(t *testing.T) keyHome {
	t.Helper()
	o := keyHome{t, program(t), t.TempDir(), []string{cheapKeys}}
	o.must("init", "--yes", "--no-publish", "--name", "alice", "--relay", "https://relay.example")
	return o
}

// again returns a copy of the home.
func (o keyHome) again() keyHome {
	o.t.Helper()
	dir := filepath.Join(o.t.TempDir(), "home")
	if out, err := exec.Command("cp", "-rp", o.home, dir).CombinedOutput(); err != nil {
		o.t.Fatalf("%v: %s", err, out)
	}
	// The settings contain a path into the original home.
	settings := filepath.Join(dir, folder, "settings.toml")
	text, err := os.ReadFile(settings)
	if err == nil {
		err = os.WriteFile(settings, bytes.ReplaceAll(text, []byte(o.home), []byte(dir)), 0o600)
	}
	if err != nil {
		o.t.Fatal(err)
	}
	return keyHome{o.t, o.binary, dir, o.env}
}

const folder = ".local/share/ace/identities/alice"

func (o keyHome) path(name string) string { return filepath.Join(o.home, folder, name) }

func (o keyHome) nextRoot(suffix string) string {
	return filepath.Join(o.home, ".config/ace-recovery/alice"+suffix+".next-root")
}

func (o keyHome) run(env string, args ...string) (out string, state *os.ProcessState, stderr string) {
	c := exec.Command(o.binary, args...)
	var stdout, said bytes.Buffer
	c.Stdout, c.Stderr = &stdout, &said
	c.Env = append([]string{"HOME=" + o.home, "XDG_RUNTIME_DIR=" + o.home, env}, o.env...)
	var exit *exec.ExitError
	if err := c.Run(); err != nil && !errors.As(err, &exit) {
		o.t.Error(err)
	}
	return stdout.String(), c.ProcessState, said.String()
}

func (o keyHome) must(args ...string) string {
	o.t.Helper()
	out, state, stderr := o.run("", args...)
	if state.ExitCode() != 0 {
		o.t.Fatalf("ace %s: %s\n%s", strings.Join(args, " "), state, stderr)
	}
	return out
}

// hashes returns the event hashes that "ace identity log" prints.
func (o keyHome) hashes() (all []string) {
	o.t.Helper()
	var log struct{ Events []struct{ Hash string } }
	if err := json.Unmarshal([]byte(o.must("identity", "log", "--json")), &log); err != nil {
		o.t.Fatal(err)
	}
	for _, e := range log.Events {
		all = append(all, e.Hash)
	}
	return all
}

// signatures returns the signatures in a key log file, or nil if it is missing.
func (o keyHome) signatures(name string) [][]byte {
	text, err := os.ReadFile(o.path(name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		o.t.Fatal(err)
	}
	return regexp.MustCompile(`"value":"[^"]+"`).FindAll(text, -1)
}

// holds reports whether any file in the identity's folder contains secret.
func (o keyHome) holds(secret []byte) bool {
	found := false
	err := filepath.WalkDir(o.path(""), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		found = found || bytes.Contains(text, secret)
		return err
	})
	if err != nil {
		o.t.Fatal(err)
	}
	return found
}

// TestIdentityKilled kills each command that replaces keys at each of its
// failpoints. The identity must be in either the old or the new state, with
// keys that open and exactly one matching next root. A seq that reached a file
// must never be signed again (01#rotation-and-recovery).
func TestIdentityKilled(t *testing.T) {
	t.Parallel()
	template := newKeyHome(t)
	template.must("identity", "delegate", "--no-publish")
	before := template.hashes()
	root, err := os.ReadFile(template.path("root.key"))
	if err != nil {
		t.Fatal(err)
	}
	root = regexp.MustCompile(`"plain":"[^"]+"`).Find(root)
	for _, c := range []struct {
		name   string
		args   []string
		events int    // length of the log afterwards
		next   string // suffix of the next root's file name afterwards
		places []string
	}{
		{"delegate", []string{"identity", "delegate", "--no-publish"}, 4, "", failpoint.IdentityPlaces()[2:]},
		{"rotate", []string{"identity", "rotate", "--no-publish", "--yes"}, 5, "-2", failpoint.IdentityPlaces()},
		{"recover", []string{"identity", "recover", "--no-publish", "--yes", "--next-root"}, 4, "-2", failpoint.IdentityPlaces()},
	} {
		if !testsize.Full() && c.name != "rotate" {
			continue // rotate reaches every failpoint
		}
		for _, place := range c.places {
			for pass := 1; pass <= lastPass(); pass++ {
				o := template.again()
				args := c.args
				if c.name == "recover" {
					args = append(slices.Clone(args), o.nextRoot(""))
				}
				_, state, stderr := o.run(fmt.Sprintf("ACE_FAILPOINT=%s:%d", place, pass), args...)
				status := state.Sys().(syscall.WaitStatus)
				if !status.Signaled() {
					if pass == 1 || state.ExitCode() != 0 {
						t.Errorf("%s at %s: %s\n%s", c.name, place, state, stderr)
					}
					break // there are no more passes
				}
				made := slices.Index(failpoint.IdentityPlaces(), place) >= slices.Index(failpoint.IdentityPlaces(), failpoint.ChangeHolds)
				t.Run(fmt.Sprintf("%s at %s %d", c.name, place, pass), func(t *testing.T) {
					o.t = t
					o.checkKilled(before, made, c.events, c.next)
					if made && c.name != "delegate" && o.holds(root) {
						t.Error("the old root is still there")
					}
				})
			}
		}
	}
}

func (o keyHome) checkKilled(before []string, made bool, events int, next string) {
	t := o.t
	t.Helper()
	signed := o.signatures("kel.json")
	if changed := o.signatures("change/kel.json"); changed != nil {
		signed = changed
	}
	after := o.hashes()
	switch {
	case !made && !slices.Equal(after, before):
		t.Fatalf("the log has %d events, and nothing was to hold yet", len(after))
	case made && len(after) != events:
		t.Fatalf("the log has %d events, want %d", len(after), events)
	case !made:
		next = ""
	}
	for _, name := range []string{"change", "change.new"} {
		if _, err := os.Lstat(o.path(name)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s is left: %v", name, err)
		}
	}
	o.must("status", "--offline")
	o.must("identity", "recover", "--rehearse", "--next-root", o.nextRoot(next))
	if _, err := os.Lstat(o.nextRoot("-2")); (err == nil) != (next == "-2") {
		t.Errorf("the new next root: %v", err)
	}
	o.must("identity", "delegate", "--no-publish")
	final := o.signatures("kel.json")
	if len(final) <= len(signed) {
		t.Fatalf("the log has %d events after %d", len(final), len(signed))
	}
	for seq, sig := range signed {
		if !bytes.Equal(sig, final[seq]) {
			t.Errorf("seq %d was signed twice", seq)
		}
	}
}

// TestIdentityRaces replaces the signing key from several processes at once.
// Each successful process appends one event, and the others change nothing.
func TestIdentityRaces(t *testing.T) {
	t.Parallel()
	const processes = 6
	o := newKeyHome(t)
	before := len(o.hashes())
	codes := make([]int, processes)
	var all sync.WaitGroup
	for i := range processes {
		all.Go(func() {
			_, state, _ := o.run("", "identity", "delegate", "--no-publish")
			codes[i] = state.ExitCode()
		})
	}
	all.Wait()
	succeeded := 0
	for _, code := range codes {
		switch code {
		case 0:
			succeeded++
		case exitHeld: // the log has changed meanwhile, or the lock is held
		default:
			t.Errorf("a process ended with status %d", code)
		}
	}
	if got := len(o.hashes()) - before; succeeded == 0 || got != succeeded {
		t.Errorf("%d processes succeeded and the log grew by %d", succeeded, got)
	}
	o.must("status", "--offline")
}
