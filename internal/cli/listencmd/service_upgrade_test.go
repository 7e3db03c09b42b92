package listencmd_test

import (
	"cmp"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
)

// installBinary puts a copy of source at path, as a package manager does.
func installBinary(t *testing.T, source, path string) {
	data, err := os.ReadFile(source)
	clitest.Must(t, err)
	clitest.Must(t, os.WriteFile(path+".new", data, 0o700))
	clitest.Must(t, os.Rename(path+".new", path))
}

// ACE_TEST_RELEASE may name the binary of a release that has all four services. That binary then
// installs them.
func TestAllServicesAreUpgradedUnderSystemd(t *testing.T) {
	needSystemd(t)
	current, err := exec.LookPath("ace")
	clitest.Must(t, err)
	release := cmp.Or(os.Getenv("ACE_TEST_RELEASE"), current)
	p := &clitest.Pair{Stage: clitest.NewStage(t)}
	clitest.Must(t, os.Mkdir(p.Path("bin"), 0o700))
	clitest.Must(t, os.WriteFile(p.Path("bin/loginctl"), []byte("#!/bin/sh\n"), 0o700)) // the real one would change the machine
	program := p.Path("bin/ace")
	installBinary(t, release, program)
	try := startSystemd(t, p, "PATH="+p.Path("bin")+":"+os.Getenv("PATH"), "ACE_ALLOW_LOOPBACK=1", "ACE_AS=bob", "ACE_RELAY_TIMEOUTS_SPREAD=1ms")
	run := func(args ...string) string {
		out, _ := try(program, args...)
		return strings.Join(strings.Fields(out), " ")
	}
	ace := mustRun(t, func(_ string, args ...string) (string, error) { return try(program, args...) })
	says := func(out string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if !strings.Contains(out, text) {
				t.Fatalf("%q is missing from: %s", text, out)
			}
		}
	}

	relay, api, web := clitest.FreeAddress(t), clitest.FreeAddress(t), clitest.FreeAddress(t)
	relayFlags := []string{"relay", "install", "--data", testnet.SocketDir(t), "--upload-quota", "7MiB"}
	ace(append(relayFlags, "--self-signed", relay)...)
	key := "#" + ace("relay", "status", "--data", relayFlags[3], "--jq", ".certificate.fingerprint")
	ace("init", "--yes", "--name", "bob", "--relay", "https://"+relay+key, "--contact", "open", "--accept", "text")
	ace("init", "--yes", "--name", "ann", "--relay", "https://"+relay+key)
	ace("service", "install", "--exec", "--", "tee", "-a", "handled")
	ace("service", "install", "api", "--http", api)
	ace("service", "install", "web", "--http", web)
	bob := ace("identity", "show", "--jq", ".ace_id")
	units := func() (texts string) {
		paths, _ := filepath.Glob(p.Path(".config/systemd/user/ace-*.service"))
		for _, path := range paths {
			texts += p.File(strings.TrimPrefix(path, p.Dir))
		}
		return texts
	}
	before := units()

	titles := []string{"background service ", "API service ", "web service ", "relay service "}
	each := func(text string) (all []string) {
		for _, title := range titles {
			all = append(all, title+text)
		}
		return all
	}
	const replaced = "still runs a binary that has been replaced"
	p.Eventually("the upgrade is noticed", func() bool { // systemd reports a start in whole seconds
		installBinary(t, current, program)
		return strings.Count(run("status"), replaced) == len(titles)
	})
	says(run("doctor"), append(each(replaced), "ace service renew")...)
	renewed := ace("service", "renew", "--json")
	clitest.ValidateLines(t, p.Stage, "ace service renew", renewed)
	if out := run("status") + run("doctor"); strings.Count(renewed, `"running":true`) != len(titles) || strings.Contains(out, " service ") || units() != before {
		t.Fatalf("after the upgrade: %s\n%s\n%s", renewed, out, units())
	}
	ace("--as", "ann", "connect", bob, "--wait")
	ace("--as", "ann", "send", bob, "hello")
	p.Eventually("the handler runs", func() bool { return strings.Contains(p.File("handled"), "hello") })
	says(run("relay", "check-config", "--print"), "7MiB") // without --data
	says(run("relay", "status"), relay)

	// A port that is busy at login is retried, and one that is busy at installation is named.
	_, err = try("systemctl", "--user", "stop", "ace-*")
	clitest.Must(t, err)
	says(run("doctor"), each("has stopped")...)
	var busy []net.Listener
	for _, address := range []string{api, web} {
		l, err := net.Listen("tcp", address)
		clitest.Must(t, err)
		defer l.Close()
		busy = append(busy, l)
	}
	says(run("service", "install", "web", "--http", api), "cannot listen at "+api, "--http")
	out, err := try(program, "service", "renew")
	if says(out, "listener\tbob\trestarted", "web\tbob\tfailed"); err == nil {
		t.Error("a failed renewal exits with 0")
	}
	for server, address := range map[string]string{"api": api, "web": web} {
		p.Eventually("systemd will retry "+server, func() bool {
			return strings.Contains(run("service", "status", server), "waiting to restart after exit status 30, and another program listens at "+address)
		})
	}
	for _, l := range busy {
		l.Close()
	}
	ace("service", "renew")

	// A disabled service stays disabled, and runs only if it did before.
	_, err = try("sh", "-ec", "cd .config/systemd/user; systemctl --user disable ace-*-api.service; systemctl --user disable --now ace-*-web.service")
	clitest.Must(t, err)
	says(ace("service", "renew"), "api\tbob\trestarted", "web\tbob\tdisabled")
	says(run("status"), "API service is disabled", "web service has stopped", "systemctl --user enable")

	moved := clitest.FreeAddress(t)
	says(run(append(relayFlags, "--self-signed", moved)...), "replaces --self-signed "+relay, "ace identity move https://"+moved+key)
	says(run("service", "install", "--notify"), "adds --notify", "tee -a handled no longer runs")
}
