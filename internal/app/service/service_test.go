package service

import (
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var awkward = []string{"a b", "it's", `"$HOME"`, "100%", "<&>", `back\slash`, "é;`id`"}

func TestCronLinePassesArgumentsUnchanged(t *testing.T) {
	for name, c := range map[string]struct {
		args   []string
		script bool
	}{
		"awkward":           {awkward, false},
		"long":              {[]string{strings.Repeat("x", maxCronCommand)}, true},
		"long when escaped": {[]string{strings.Repeat("%", maxCronCommand/2)}, true},
		"line break":        {[]string{"two\nlines"}, true},
		"escaped percent":   {[]string{`\%`}, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "my folder")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			cron := Cron{Script: filepath.Join(dir, "100%", "cron.sh")}
			for _, args := range [][]string{c.args, {"changed"}} { // the second replaces the script
				l := Listener{Program: "sh", Global: append([]string{"-c", `printf '%s\n' "$V" "$@" >out`, "sh"}, args...), Dir: dir, Env: []string{"V=x y"}}
				line, err := cron.Prepare(l)
				if err != nil || cron.hasScript() != c.script {
					t.Fatalf("%s: %v", line, err)
				}
				if shown, err := cron.Line(l); shown != line {
					t.Errorf("Line returns %q, want %q: %v", shown, line, err)
				}
				command, ok := strings.CutPrefix(line, "*/15 * * * * ")
				if !ok || len(command) > 998 || strings.Count(command, "%") != strings.Count(command, `\%`) {
					t.Fatalf("cron would refuse or cut %s", line)
				}
				if out, err := exec.Command("sh", "-c", strings.ReplaceAll(command, `\%`, "%")).CombinedOutput(); err != nil {
					t.Fatalf("%s: %v: %s", command, err, out)
				}
				got, _ := os.ReadFile(filepath.Join(dir, "out"))
				if want := "x y\n" + strings.Join(args, "\n") + "\n--quiet\nmaintain\n"; string(got) != want {
					t.Errorf("got %q, want %q", got, want)
				}
			}
		})
	}
}

// fakeLaunchd returns the agent ace-x. launchd runs only on macOS, so a script stands in for
// launchctl. It reports this process as the running agent.
func fakeLaunchd(t *testing.T) launchd {
	home := t.TempDir()
	script := `#!/bin/sh
case $1:$2 in
bootstrap:*) test ! -e "$HOME/loaded" && test -s "$3" && touch "$HOME/loaded";;
print-disabled:*) echo '"ace-x" => disabled';;
bootout:*) rm "$HOME/loaded";;
print:*/ace-x) test -e "$HOME/loaded" && echo 'state = running' && echo "pid = $PPID";;
esac`
	if err := os.WriteFile(filepath.Join(home, "launchctl"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", home+":"+os.Getenv("PATH"))
	return launchd{User{Home: home, Env: []string{"HOME=" + home}}, "ace-x"}
}

func start(t *testing.T, m Manager, l Listener) {
	t.Helper()
	text, err := m.ListenerText(l)
	must(t, err)
	must(t, Define(m, text))
	must(t, m.Start(t.Context()))
}

func TestLaunchdAgent(t *testing.T) {
	d := fakeLaunchd(t)
	l := Listener{Program: "/bin/ace", PassphraseFile: "/p w", Handler: append([]string{"two\nlines"}, awkward...), Dir: "/w", Env: []string{"A=b=c"}}
	running := func() bool {
		state, err := d.State(t.Context())
		return err == nil && state.Phase == Running
	}
	for range 2 { // the second replaces the first
		if start(t, d, l); !running() {
			t.Fatal("the agent is not running")
		}
	}
	if state, err := d.State(t.Context()); !state.Disabled {
		t.Errorf("the override is not reported: %v", err)
	}
	text, _ := os.ReadFile(d.Path())
	var plist struct {
		Args []string `xml:"dict>array>string"`
		Env  []string `xml:"dict>dict>string"`
	}
	if err := xml.Unmarshal(text, &plist); err != nil {
		t.Fatal(err)
	}
	want := append([]string{"/bin/sh", "-c", `cd "$0"; exec "$@"`, "/w", "/bin/ace", "--passphrase-file", "/p w", "listen", "--json", "--no-content", "--forever"}, l.Handler...)
	if !slices.Equal(plist.Args, want) || !slices.Equal(plist.Env, []string{"b=c"}) {
		t.Errorf("the agent is %q", plist)
	}
	if err := d.Uninstall(t.Context()); err != nil || running() || Installed(d) {
		t.Errorf("the agent is left: %v", err)
	}
}
