// Package compat_test checks the program against recordings of its releases:
// released interfaces still work, and released files still open.
// testdata/compat/README.md describes the recordings and how to add one.
package compat_test

import (
	"archive/tar"
	"bytes"
	"compress/bzip2"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/cli"
)

const dataDir = "../../../testdata/compat"

// release is the folder of one recorded release.
type release string

// eachRelease runs test in parallel for every recorded release.
func eachRelease(t *testing.T, test func(*testing.T, release)) {
	t.Parallel()
	stamps, err := filepath.Glob(filepath.Join(dataDir, "*", "time"))
	check(t, err)
	if len(stamps) == 0 {
		t.Fatalf("%s holds no release", dataDir)
	}
	for _, stamp := range stamps {
		dir := filepath.Dir(stamp)
		t.Run(filepath.Base(dir), func(t *testing.T) {
			t.Parallel()
			test(t, release(dir))
		})
	}
}

func (r release) read(t *testing.T, name string) string {
	t.Helper()
	return readFile(t, filepath.Join(string(r), name))
}

// states maps each release to a function that decompresses its files once.
var states sync.Map

// state returns the tar archive of the files that the release wrote.
func (r release) state(t *testing.T) []byte {
	t.Helper()
	load, _ := states.LoadOrStore(r, sync.OnceValues(func() ([]byte, error) {
		compressed, err := os.ReadFile(filepath.Join(string(r), "state.tar.bz2"))
		if err != nil {
			return nil, err
		}
		return io.ReadAll(bzip2.NewReader(bytes.NewReader(compressed)))
	}))
	state, err := load.(func() ([]byte, error))()
	check(t, err)
	return state
}

// unpack copies the files that the release wrote into a sandbox whose clock
// shows the time of the recording.
func (r release) unpack(t *testing.T) *sandbox {
	s := newSandbox(t)
	var err error
	s.now, err = strconv.ParseInt(strings.TrimSpace(r.read(t, "time")), 10, 64)
	check(t, err)
	archive := tar.NewReader(bytes.NewReader(r.state(t)))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return s
		}
		check(t, err)
		path, mode := s.path(header.Name), header.FileInfo().Mode()
		if mode.IsDir() {
			check(t, os.Mkdir(path, mode.Perm()))
			continue
		}
		data, err := io.ReadAll(archive)
		check(t, err)
		check(t, os.WriteFile(path, data, mode.Perm()))
	}
}

// sandbox runs commands in a temporary folder, with a fixed clock.
type sandbox struct {
	t   *testing.T
	dir string
	now int64
	env map[string]string // additional variables
}

func newSandbox(t *testing.T) *sandbox {
	dir, err := os.MkdirTemp("", "ace") // t.TempDir can be too long for a socket path
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	return &sandbox{t: t, dir: dir, now: time.Now().Unix()}
}

func (s *sandbox) path(name string) string { return filepath.Join(s.dir, name) }

func (s *sandbox) clock() int64 { return s.now }

// try runs a command in the same environment as record.sh.
func (s *sandbox) try(args ...string) (stdout, stderr string, status int) {
	var out strings.Builder
	stderr, status = s.pipe(strings.NewReader(""), &out, args...)
	return strings.ReplaceAll(out.String(), s.dir+"/", ""), stderr, status
}

// pipe is try with the given standard input and output.
func (s *sandbox) pipe(in io.Reader, out io.Writer, args ...string) (stderr string, status int) {
	env := map[string]string{
		"HOME": s.dir, "XDG_RUNTIME_DIR": s.dir, "ACE_UTC": "1",
		"ACE_HOME": s.path("home"), "ACE_RELAY_DATA": s.path("relay"),
	}
	maps.Copy(env, s.env)
	var errOut strings.Builder
	status = cli.Run(s.t.Context(), args, cli.IO{
		In: in, Out: out, Err: &errOut, Now: s.clock,
		Getenv:   func(name string) (string, bool) { value, ok := env[name]; return value, ok },
		Unsetenv: func(string) {},
	})
	return errOut.String(), status
}

// run returns the output of a command that must succeed.
func (s *sandbox) run(args ...string) string {
	s.t.Helper()
	stdout, stderr, status := s.try(args...)
	if status != 0 {
		s.t.Fatalf("ace %s: exit status %d\n%s%s", strings.Join(args, " "), status, stdout, stderr)
	}
	return stdout
}

// expect runs a command and compares its output with want.
func (s *sandbox) expect(want string, args ...string) {
	s.t.Helper()
	if got := strings.TrimSpace(s.run(args...)); got != want {
		s.t.Errorf("ace %s printed %q, want %q", strings.Join(args, " "), got, want)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	check(t, err)
	return string(data)
}

func lines(text string) []string { return strings.Split(strings.TrimSuffix(text, "\n"), "\n") }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
