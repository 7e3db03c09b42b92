package local_test

import (
	"context"
	"errors"
	"log"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/local"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/testing/emptystore"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

// The tests are not parallel, because Open reads the environment of the process.
func TestMain(m *testing.M) {
	testsize.Tune()
	emptystore.Use()
	failpoint.CheapKeys()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "ACE_") || strings.HasPrefix(name, "XDG_") {
			os.Unsetenv(name)
		}
	}
	os.Exit(m.Run())
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

// ace runs a command and returns its output.
func ace(args ...string) string {
	var out, diagnostics strings.Builder
	o := cli.System()
	o.Out, o.Err, o.InTTY, o.OutTTY, o.ErrTTY = &out, &diagnostics, false, false, false
	if status := cli.Run(context.Background(), args, o); status != 0 {
		log.Panicf("ace %q: exit status %d: %s", args, status, &diagnostics)
	}
	return strings.TrimSpace(out.String())
}

// setUpAliceAndBob starts a relay and creates two contacts in a temporary $HOME.
func setUpAliceAndBob() (cleanup func()) {
	home := must(os.MkdirTemp("", "ace-example-"))
	must(0, os.Setenv("HOME", home))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	url := must(relaysvc.LoopbackURL(listener.Addr()))
	server := must(relaysvc.New(relaysvc.Config{Development: true, PublicURL: url, DBPath: filepath.Join(home, "relay", "relay.db")}))
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx, listener) }()

	create := []string{"init", "--yes", "--relay", url, "--allow-loopback", "--profiles", "text,task"}
	ace(append(create, "--name", "alice")...)
	ace(append(create, "--name", "bob", "--contact", "open", "--accept", "text")...)
	bob := ace("--as", "bob", "identity", "show", "--jq", ".ace_id")
	ace("--as", "alice", "connect", bob)
	ace("--as", "bob", "pull")
	ace("--as", "alice", "pull")
	ace("--as", "alice", "contact", "name", bob, "bob")
	config := filepath.Join(home, ".config", "ace", "config.toml")
	must(0, os.MkdirAll(filepath.Dir(config), 0o700))
	must(0, os.WriteFile(config, []byte(`policy.rules = [{ do = "ask" }]`), 0o600))
	return func() {
		cancel()
		must(0, errors.Join(<-served, server.Close(), os.RemoveAll(home)))
	}
}

func TestPublishingKeepsTheProfiles(t *testing.T) {
	defer setUpAliceAndBob()()
	t.Setenv("ACE_AS", "alice")
	alice := must(local.Open(t.Context(), local.Options{}))
	defer alice.Close()
	must(alice.Publish(t.Context(), core.PublishOptions{Force: true}))
	if seen := ace("--as", "bob", "lookup", alice.ACEID(), "--json"); !strings.Contains(seen, "ace-toolkit:task:1") {
		t.Errorf("bob sees %s", seen)
	}
}

func TestPassphraseAndSelection(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	file := filepath.Join(home, "passphrase")
	must(0, os.WriteFile(file, []byte("correct horse battery\n"), 0o600))
	data := filepath.Join(home, "elsewhere")
	ace("init", "--yes", "--name", "carol", "--home", data, "--passphrase-file", file)
	typed := func(text string) func(context.Context, string) ([]byte, error) {
		return func(context.Context, string) ([]byte, error) { return []byte(text), nil }
	}
	for name, c := range map[string]struct {
		options local.Options
		file    string
		want    fault.Code
	}{
		"no identity":      {want: fault.IdentityUnavailable},
		"unknown name":     {options: local.Options{Home: data, Name: "dave"}, want: fault.IdentityUnavailable},
		"no passphrase":    {options: local.Options{Home: data}, want: fault.IdentityUnavailable},
		"wrong passphrase": {options: local.Options{Home: data, Passphrase: typed("wrong")}, want: fault.IdentityUnavailable},
		"callback":         {options: local.Options{Home: data, Passphrase: typed("correct horse battery")}},
		"environment":      {options: local.Options{Home: data}, file: file},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("ACE_PASSPHRASE_FILE", c.file)
			e, err := local.Open(t.Context(), c.options)
			if fault.CodeOf(err) != c.want || (err == nil) != (c.want == "") {
				t.Fatalf("error %v, want %q", err, c.want)
			}
			if err == nil {
				must(0, errors.Join(e.Close(), e.Close()))
			}
		})
	}
}
