package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// systemd takes quotes in these settings for a part of the path, and starts a unit
// in another folder than the one it was printed in.
func TestListenUnitPaths(t *testing.T) {
	s := newStage(t)
	s.must("init", "--yes", "--no-publish")
	dir := filepath.Join(s.dir, "my $node %h")
	must(t, os.Mkdir(dir, 0o700))
	t.Chdir(dir)
	written := filepath.Join(s.dir, "my $node %%h")
	for args, want := range map[string]string{
		"--passphrase-file pass":      "LoadCredential=passphrase:" + written + "/pass",
		"--exec -- sh ./handle":       "WorkingDirectory=" + written,
		"--passphrase-command ./pass": "WorkingDirectory=" + written,
	} {
		unit := s.must(strings.Fields("listen unit --program /bin/sh "+args)...) + "\n"
		if !strings.Contains(unit, "\n"+want+"\n") {
			t.Errorf("%s: the unit has no %s", args, want)
		}
		verifyUnit(t, unit)
	}
	for _, path := range []string{"pass ", `pass\`, "a\nb"} {
		if r := s.try("listen", "unit", "--passphrase-file", path); r.status != exitUsage {
			t.Errorf("%q: status %d", path, r.status)
		}
	}
}

// A passphrase in the environment gave a unit that could not open the keys.
func TestListenUnitWithoutAPassphrase(t *testing.T) {
	s := newStage(t)
	pass := s.write("pass", "tuba yacht\n")
	s.must("init", "--yes", "--no-publish", "--name", "plain")
	s.must("init", "--yes", "--no-publish", "--name", "sealed", "--passphrase-file", pass)
	file := s.write("config.toml", "passphrase = {source = 'file', file = '"+pass+"'}")
	s.env["ACE_PASSPHRASE"] = "tuba yacht"
	for args, warns := range map[string]bool{"sealed": true, "plain": false, "sealed --passphrase-file " + pass: false, "sealed --config " + file: false} {
		if r := s.try(strings.Fields("listen unit --as " + args)...); r.status != exitOK || strings.Contains(r.err, "--passphrase-file") != warns {
			t.Errorf("%s: status %d: %s", args, r.status, r.err)
		}
	}
}

// A handler on a disk that was mounted late ended the node with a status for which
// its unit does not start it again.
func TestListenForeverWithoutItsHandler(t *testing.T) {
	s := newStage(t)
	for args, want := range map[string]int{"--forever": exitLocal, "--once": exitUsage, "--forever --exec-timeout 0": exitUsage} {
		if r := s.try(strings.Fields("listen " + args + " --exec -- ./gone")...); r.status != want {
			t.Errorf("%s: status %d: %s", args, r.status, r.err)
		}
	}
}
