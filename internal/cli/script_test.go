package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const scriptDir = "../../testdata/script"

// busyScripts are those in which a process does several things at a time, and
// most of the script is about that. A short run, as that of the race detector,
// makes no others.
var busyScripts = []string{
	"contact", "dev_echo", "dev_exec", "dev_relay", "identity_replaced", "listen", "listen_exec", "maintain",
	"relay_admin", "send", "wait", "wake",
}

// quickScripts cover the everyday commands. A quick round runs no others.
var quickScripts = []string{"config", "contact", "identity", "inbox", "init", "listen", "relay", "send", "tour", "wait"}

// scripts returns the files to run, or else the folder with all of them.
func scripts() (files []string, dir string) {
	names := busyScripts
	switch {
	case testing.Short():
	case testsize.Quick():
		names = quickScripts
	default:
		return nil, scriptDir
	}
	for _, name := range names {
		files = append(files, filepath.Join(scriptDir, name+".txtar"))
	}
	return files, ""
}

// TestScripts runs the program against a real relay, without a terminal.
func TestScripts(t *testing.T) {
	files, dir := scripts()
	testscript.Run(t, testscript.Params{
		Dir:                 dir,
		Files:               files,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Setup: func(env *testscript.Env) error {
			home, runtime := filepath.Join(env.WorkDir, "home"), filepath.Join(env.WorkDir, "runtime")
			env.Setenv("HOME", home)
			env.Setenv("XDG_RUNTIME_DIR", runtime)
			env.Setenv("SYSTEMD_UNIT_PATH", home) // hides a relay that is installed on this machine
			env.Setenv("GORACE", os.Getenv("GORACE"))
			// A script that uses its relay's URL after stopping it listens on $RESERVED,
			// so that no other relay gets the port.
			env.Setenv("RESERVED", testnet.Reserve(env.T().(testing.TB)).String())
			env.Setenv("DOWN", testnet.RefusingURL(env.T().(testing.TB)))
			return os.MkdirAll(runtime, 0o700)
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"relay":     waitForRelay,
			"terminate": terminate,
			"capture":   capture,
			"exits":     exits,
			"waitfor":   waitForText,
			"emptied":   waitForAcks,
			"gone":      waitForEnd,
			"fetch":     fetch,
			"mode":      mode,
		},
	})
}

// waitForRelay waits for the relay that "exec ace relay serve --dev" started in
// the background and sets RELAY to its URL and HOST to its host and port.
func waitForRelay(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 0 {
		ts.Fatalf("usage: relay")
	}
	path := filepath.Join(ts.Getenv("XDG_RUNTIME_DIR"), "ace", "dev-relay.json")
	text := waitForFile(ts, path, regexp.MustCompile(`"url":"(http://[^"]+)"`))
	ts.Setenv("RELAY", text)
	ts.Setenv("HOST", strings.TrimPrefix(text, "http://"))
}

// terminate sends SIGTERM to the development relay, which scripts themselves
// cannot.
func terminate(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 0 {
		ts.Fatalf("usage: terminate")
	}
	path := filepath.Join(ts.Getenv("XDG_RUNTIME_DIR"), "ace", "dev-relay.json")
	pid, err := strconv.Atoi(waitForFile(ts, path, regexp.MustCompile(`"pid":([0-9]+)`)))
	ts.Check(err)
	ts.Check(syscall.Kill(pid, syscall.SIGTERM))
}

// waitForText waits until a file holds text that matches: waitfor FILE PATTERN.
func waitForText(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: waitfor FILE PATTERN")
	}
	waitForFile(ts, ts.MkAbs(args[0]), regexp.MustCompile("("+args[1]+")"))
}

// waitForEnd waits until a file is not there: gone FILE.
func waitForEnd(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: gone FILE")
	}
	for until := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		if _, err := os.Stat(ts.MkAbs(args[0])); errors.Is(err, fs.ErrNotExist) {
			return
		}
		if time.Now().After(until) {
			ts.Fatalf("%s is still there", args[0])
		}
	}
}

// waitForAcks waits until the relay of --data store holds nothing for an identity:
// emptied ACE_ID. A listener acknowledges a message after its event and its receipt.
func waitForAcks(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: emptied ACE_ID")
	}
	// One whose receipt was slow is fetched again after half a minute.
	emptied := clitest.Poll(3*clitest.Timeout, func() bool {
		ts.Check(ts.Exec("ace", "relay", "id", "show", args[0], "--data", "store", "--jq", ".entries"))
		return ts.ReadFile("stdout") == "0\n"
	})
	if !emptied {
		ts.Fatalf("packets still wait for %s", args[0])
	}
}

// fetch adds what the relay answers to a GET to a file, as a line: fetch PATH
// FILE.
func fetch(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: fetch PATH FILE")
	}
	resp, err := http.Get(ts.Getenv("RELAY") + args[0])
	ts.Check(err)
	defer resp.Body.Close()
	defer http.DefaultClient.CloseIdleConnections()
	body, err := io.ReadAll(resp.Body)
	ts.Check(err)
	if resp.StatusCode != http.StatusOK {
		ts.Fatalf("%s: %s", args[0], resp.Status)
	}
	f, err := os.OpenFile(ts.MkAbs(args[1]), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	ts.Check(err)
	defer f.Close()
	_, err = f.Write(append(body, '\n'))
	ts.Check(err)
}

func waitForFile(ts *testscript.TestScript, path string, pattern *regexp.Regexp) string {
	for until := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		text, _ := os.ReadFile(path)
		if m := pattern.FindSubmatch(text); m != nil {
			return string(m[1])
		}
		if time.Now().After(until) {
			ts.Fatalf("%s has no %s: %q", path, pattern, text)
		}
	}
}

// capture sets a variable to what the last command printed: capture NAME.
func capture(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: capture NAME")
	}
	ts.Setenv(args[0], strings.TrimSpace(ts.ReadFile("stdout")))
}

// exits runs ace and wants an exit status: exits STATUS ARGUMENT… Nothing else
// in the language of scripts tells one failure from another.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits STATUS ARGUMENT...")
	}
	err := ts.Exec("ace", args[1:]...)
	got := "0"
	if err != nil {
		got = strings.TrimPrefix(err.Error(), "exit status ")
	}
	if got != args[0] {
		ts.Fatalf("ace %s: exit status %s, want %s", strings.Join(args[1:], " "), got, args[0])
	}
}

// mode checks the mode of a file: mode 0600 FILE.
func mode(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: mode MODE FILE")
	}
	info, err := os.Stat(ts.MkAbs(args[1]))
	ts.Check(err)
	if got := fmt.Sprintf("%04o", info.Mode().Perm()); got != args[0] {
		ts.Fatalf("%s has mode %s, want %s", args[1], got, args[0])
	}
}
