package service

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func managers(home string) []Manager {
	u := User{Home: home, ConfigDir: home}
	return []Manager{systemd{u, "ace-x.service"}, launchd{u, "ace-x"}}
}

func TestDefinitionsAreReadAsWritten(t *testing.T) {
	for _, m := range managers("") {
		l := Listener{
			Program: `/it's $here/ace`, Global: []string{"--home", "/my 100%", "--as", "bob", "--allow-loopback"}, Dir: "/w 1%", Env: []string{"A=b\n\"c\" $d"},
			Handler: append([]string{"--exec", "--", "two\nlines", "", "$$"}, awkward...),
		}
		text, err := m.ListenerText(l)
		must(t, err)
		d := m.Parse(text)
		if !slices.Equal(d.Command, l.command("", l.daemonArgs())) || d.Role != RoleListener || d.Dir != l.Dir || "A="+d.Env["A"] != l.Env[0] || d.Flag("--home") != "/my 100%" {
			t.Errorf("%s: %+v", m.Kind(), d)
		}
	}
}

func TestChanges(t *testing.T) {
	parse := func(line string) (d Definition) {
		d.setCommand(strings.Fields("/ace " + line))
		return d
	}
	for _, c := range [][3]string{
		{"listen --notify", "listen --notify", ""},
		{"listen --notify --exec --exec-attempts 3 -- /answer", "listen --poll 5", "removes --notify|removes the handler /answer|adds --poll 5"},
		{"listen --exec --exec-attempts 3 -- /a", "listen --exec --exec-attempts 4 -- /b", "replaces --exec-attempts 3 with --exec-attempts 4|replaces the handler /a with the handler /b"},
		{"listen --exec -- /curl https://h.example/secret", "listen --exec -- /curl https://h.example/other", "changes the handler /curl https://h.example/xxxxx"},
		{"listen --exec -- /post Authorization:secret https://u:1#secret@h.example/ ghp_" + strings.Repeat("aB3dE5gH7", 4), "listen", "removes the handler /post '(hidden)' '(hidden)' '(hidden)'"},
		{"--passphrase-command secret listen --webhook https://h.example/secret", "--passphrase-command other listen", "changes --passphrase-command (hidden)|removes the handler --webhook https://h.example/xxxxx"},
	} {
		if got := strings.Join(parse(c[0]).Changes(parse(c[1])), "|"); got != c[2] {
			t.Errorf("from %q to %q: %s", c[0], c[1], got)
		}
	}
}

func TestServicesFindsUnitsSavedByHandWhileEnabled(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only systemd units are printed for saving by hand")
	}
	u := User{ConfigDir: t.TempDir()}
	l := Listener{Program: "/ace", Global: []string{"--home", "/data", "--as", "bob"}}
	unit, err := l.Unit("")
	must(t, err)
	byHand, relay := u.find("ace-listen"), u.Service(RoleRelay, "", "/relay")
	must(t, Define(byHand, unit))
	unit, err = relay.RelayText(Relay{Command: []string{"/ace", "relay", "serve", "--data", "/relay"}})
	must(t, err)
	must(t, Define(relay, unit))
	if all := u.Services(); len(all) != 1 || all[0].Path() != relay.Path() || all[0].ByHand {
		t.Errorf("while the unit is disabled: %+v", all)
	}
	must(t, writeDefinition(filepath.Join(filepath.Dir(byHand.Path()), "default.target.wants", "ace-listen.service"), ""))
	if all := u.Services(); len(all) != 2 || all[0].Role != RoleRelay || !all[1].ByHand || all[1].Identity != "bob" {
		t.Errorf("while the unit is enabled: %+v", all)
	}
}

func TestRenewalReplacesTheBinaryAndLetsARelayDrain(t *testing.T) {
	dir := t.TempDir()
	old, current, script := filepath.Join(dir, "o'ld"), filepath.Join(dir, "current"), filepath.Join(dir, "script")
	for path, text := range map[string]string{old: "1", current: "22", script: "#!/bin/sh"} {
		must(t, os.WriteFile(path, []byte(text), 0o700))
	}
	for _, m := range managers(dir) {
		for installed, want := range map[string]string{old: current, old + "-missing": current, script: script, "ace": "ace"} {
			relay := func(program string, stop time.Duration) string {
				text, err := m.RelayText(Relay{[]string{program, "relay", "serve", "--data", dir, "--self-signed", "10.0.0.1"}, []string{"ACE_RELAY_TIMEOUTS_DRAIN=2m"}, stop})
				must(t, err)
				return text
			}
			must(t, Define(m, relay(installed, 30*time.Second)))
			if why := Read(m).Outdated(State{}, current); (why != "") != (want != installed) {
				t.Errorf("%s is outdated: %q", installed, why)
			}
			if got, err := (Service{Manager: m, Role: RoleRelay}).Renewed(Renewal{Program: current}); err != nil || got != relay(want, 150*time.Second) {
				t.Errorf("%s with %s: %v\n%s", m.Kind(), installed, err, got)
			}
		}
	}
}

func TestLaunchdServerStartsOnlyWhenItAnswers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	must(t, l.Close())
	s := Service{Manager: fakeLaunchd(t), Role: RoleWeb}
	start(t, s, Listener{Program: "/ace", Server: []string{"web"}, Options: []string{"--http", "http://" + l.Addr().String()}})
	if state, err := s.State(t.Context()); err != nil || state.Phase != Starting {
		t.Errorf("before it listens: %+v, %v", state, err)
	}
	l, err = net.Listen("tcp", l.Addr().String())
	must(t, err)
	server := http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the probe reached the handler") })}
	go server.Serve(l)
	defer server.Close()
	state, err := s.State(t.Context())
	if err != nil || state.Phase != Running || !Read(s).Addresses()[0].Busy(t.Context()) {
		t.Errorf("while it serves: %+v, %v", state, err)
	}
	if _, err := exec.LookPath("ps"); err == nil && time.Since(time.Unix(state.Since, 0)).Abs() > time.Hour {
		t.Errorf("the process started at %d", state.Since)
	}
}
