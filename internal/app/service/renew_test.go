package service

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// confinedUnit has the settings of a released unit with a handler.
const confinedUnit = `[Service]
ExecStart=/bin/ace --as bob --passphrase-file %d/passphrase listen --exec -- /w/answer
WorkingDirectory=/w 100%%
Environment="PATH=/old"
LoadCredential=passphrase:/p
UMask=0077
NoNewPrivileges=yes
RestrictNamespaces=yes
SystemCallFilter=@system-service
`

func TestRenewKeepsTheCommandAndRemovesTheSandbox(t *testing.T) {
	parseUnit := systemd{}.Parse
	if d := parseUnit(confinedUnit); d.Dir != "/w 100%" || !d.NeedsDir || !d.Sandboxed || !d.RunsProgram() || !d.HasOwnSource() {
		t.Errorf("before: %+v", d)
	}
	l := Listener{RunsProgram: true, Env: []string{"PATH=/new", "TZ=UTC"}, Umask: new(0o22)}
	want, _, _ := strings.Cut(strings.Replace(confinedUnit, "=/w 100", "=-/w 100", 1), "UMask")
	want += "Environment=\"TZ=UTC\"\nUMask=0022\n" + noSandbox
	for _, old := range []string{confinedUnit, want} {
		if got, err := renewUnit(old, l); err != nil || got != want {
			t.Errorf("%v: got\n%s", err, got)
		}
	}
	if got, err := renewUnit(confinedUnit, Listener{}); err != nil || !parseUnit(got).Sandboxed {
		t.Errorf("a unit that runs no program lost its sandbox: %v", err)
	}
}

func FuzzRenewUnit(f *testing.F) {
	f.Add(confinedUnit)
	f.Fuzz(func(t *testing.T, old string) {
		launchd{}.Parse(old).Changes(systemd{}.Parse(old))
		unit, err := renewUnit(old, Listener{RunsProgram: true})
		if err != nil || (systemd{}).Parse(unit).RunsProgram() != (systemd{}).Parse(old).RunsProgram() {
			t.Fatalf("the command line changed: %v: %q", err, unit)
		}
	})
}

func TestCronRunsWithoutItsFolder(t *testing.T) {
	l := Listener{Program: "echo", Dir: filepath.Join(t.TempDir(), "renamed")}
	if out, err := exec.Command("sh", "-c", l.shellCommand()).Output(); err != nil || string(out) != "--quiet maintain\n" {
		t.Errorf("%v: %q", err, out)
	}
}

// A script stands in for crontab, which would change the table of whoever runs the test.
func TestCronUninstallRemovesOnlyItsEntries(t *testing.T) {
	dir := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.WriteFile(filepath.Join(dir, "crontab"), []byte("#!/bin/sh\nif [ $1 = -l ]; then cat \"$0.txt\"; else cat >\"$0.txt\"; fi\n"), 0o700))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	cron := Cron{Script: filepath.Join(dir, "100%.sh")}
	bob := []string{"--home", "/my 100%", "--as", "bob"}
	entry := func(global []string, handler ...string) string {
		line, err := cron.Prepare(Listener{Program: "ace", Global: global, Handler: handler})
		must(err)
		return line + "\n"
	}
	others := "MAILTO=me\n#" + entry(bob) + entry([]string{"--home", "/my 100%", "--as", "bobby"}) + "@daily ace --home '/my 100\\%' --as bob send ann hi\n"
	table := entry(bob) + others + entry(bob, "--exec", "--", "cat") + entry(bob, "two\nlines")
	must(os.WriteFile(filepath.Join(dir, "crontab.txt"), []byte(table), 0o600))
	for _, want := range []int{3, 0} {
		removed, err := cron.Uninstall(t.Context(), bob)
		left, _ := os.ReadFile(filepath.Join(dir, "crontab.txt"))
		if err != nil || removed != want || string(left) != others || cron.hasScript() {
			t.Errorf("removed %d, want %d: %v\n%s", removed, want, err, left)
		}
	}
}

func TestRenewAddsAMissingProcessType(t *testing.T) {
	current, err := launchd{}.ListenerText(Listener{Program: "/bin/ace"})
	must(t, err)
	released := strings.Replace(current, "\t"+processType+"\n", "", 1)
	edited := strings.Replace(current, "Interactive", "Background", 1)

	for old, want := range map[string]string{released: current, edited: edited} {
		if got, err := (launchd{}).renew(old, Renewal{}); err != nil || got != want {
			t.Errorf("%v: got\n%s", err, got)
		}
	}
}
