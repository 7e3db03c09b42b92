package relaycmd

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// stageWithRelay returns a stage whose relay commands reach a new relay, and its URL.
func stageWithRelay(t *testing.T, flags ...string) (*clitest.Stage, string) {
	s := clitest.NewStage(t)
	var ready view.RelayReady
	clitest.Must(t, json.Unmarshal([]byte(s.Relay(flags...)), &ready))
	s.Env["ACE_RELAY_DATA"], s.Env["ACE_ALLOW_LOOPBACK"] = ready.Data, "true"
	return s, ready.URL
}

func auditLog(t *testing.T, s *clitest.Stage) string {
	text, err := os.ReadFile(filepath.Join(s.Env["ACE_RELAY_DATA"], "audit.log"))
	clitest.Must(t, err)
	return string(text)
}

func TestAllowAdmitsTheIdentityThatTheRefusalNames(t *testing.T) {
	s, url := stageWithRelay(t, "--registration", "closed")
	r := s.Try("init", "--yes", "--relay", url)
	id := s.Must("identity", "show", "--jq", ".ace_id")
	for _, want := range []string{id, "the relay is private", "ace relay allow", "ace relay invite", "ace publish"} {
		if r.Status != apperr.ExitNotAllowed || !strings.Contains(strings.Join(strings.Fields(r.Err), " "), want) {
			t.Fatalf("status %d, want %q in: %s", r.Status, want, r.Err)
		}
	}
	s.Must("relay", "allow", " "+strings.ToUpper(id), "--note", "alice")
	s.Says(apperr.ExitOK, "alice", "relay", "allow", "--list")
	s.Must("publish")
	s.Must("relay", "disallow", id[:30])
	s.Says(apperr.ExitOK, "[]", "relay", "allow", "--list", "--json")
	s.Must("identity", "delegate", "--yes") // registers again
	s.Says(apperr.ExitOK, "closed", "relay", "status")
}

func TestInviteAdmitsOneIdentityFromEachSource(t *testing.T) {
	s, url := stageWithRelay(t, "--registration", "closed")
	codes := []string{s.Must("relay", "invite"), s.Must("relay", "invite"), s.Must("relay", "invite"), s.Must("relay", "invite")}
	file := s.Write("code", "\ufeff"+codes[0]+"\r\n")
	r := s.Try("init", "--yes", "--name", "file", "--registration-code-file", file, "--trace", "-v")
	if r.Status != apperr.ExitOK || !strings.Contains(r.Out, "registered at "+url) { // the code names the relay
		t.Fatal(r.Out, r.Err)
	}
	shown := r.Out + r.Err

	s.Says(apperr.ExitNotAllowed, "used, expired or unknown", "init", "--yes", "--relay", url, "--name", "variable", "--registration-code-file", file)
	s.Env["ACE_REGISTRATION_CODE"] = codes[1]
	s.Says(apperr.ExitUsage, "ace --as variable publish --registration-code-file -", "init", "--yes", "--relay", url, "--name", "variable", "--json")
	s.Env["ACE_REGISTRATION_CODE"] = codes[1]
	s.Must("--as", "variable", "publish")
	if _, set := s.Env["ACE_REGISTRATION_CODE"]; set {
		t.Error("child processes would inherit the code")
	}

	// An identity of another relay cannot move here without a code, and stays there.
	_, open := stageWithRelay(t)
	s.Must("init", "--yes", "--relay", open, "--name", "moved")
	s.Says(apperr.ExitNotAllowed, "ace relay invite", "--as", "moved", "identity", "move", url, "--yes")
	s.Says(apperr.ExitOK, open, "--as", "moved", "publish", "--jq", ".relay")
	var stderr bytes.Buffer
	o := s.IO(codes[2] + "\n")
	o.Err = &stderr
	if status := clitest.Run(t.Context(), []string{"--as", "moved", "identity", "move", url, "--yes", "--registration-code-file", "-"}, o); status != apperr.ExitOK {
		t.Fatalf("move: %d: %s", status, &stderr)
	}

	s.Must("relay", "uninvite", s.Must("relay", "invite", "--list", "--jq", `.[] | select(.state == "unused") | .id[:12]`))
	s.Env["ACE_REGISTRATION_CODE"] = codes[3]
	s.Says(apperr.ExitNotAllowed, "used, expired or unknown", "init", "--yes", "--relay", url, "--name", "late")

	s.Must("--as", "file", "unpublish", "--yes")
	s.Must("--as", "file", "publish")

	shown += auditLog(t, s) + s.Must("relay", "invite", "--list", "--json") + s.Try("relay", "uninvite", codes[3], codes[3]).Err
	for _, code := range codes {
		if strings.Contains(shown, strings.Split(code, ".")[1]) {
			t.Errorf("a code is shown: %s", shown)
		}
	}
}

func TestRegistrationCodeGoesOnlyToItsRelay(t *testing.T) {
	var registrations, presented atomic.Int64
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/register" {
			registrations.Add(1)
		}
		presented.Add(int64(len(r.Header.Values(relayapi.HeaderRegistrationCode))))
		http.Error(w, string(relayapi.ErrorBody("not_permitted", relayapi.MessageClosed)), http.StatusForbidden)
	}))
	defer other.Close()
	s := clitest.NewStage(t)
	s.Env["ACE_REGISTRATION_CODE"] = relayapi.NewRegistrationCode("https://relay.example").Reveal()
	s.Says(apperr.ExitNotAllowed, "is for https://relay.example", "init", "--yes", "--allow-loopback", "--relay", other.URL, "--json")
	if registrations.Load() == 0 || presented.Load() != 0 {
		t.Errorf("%d registrations, %d codes", registrations.Load(), presented.Load())
	}
}

func TestInvalidRegistrationCodeCreatesNothing(t *testing.T) {
	s := clitest.NewStage(t)
	code := relayapi.NewRegistrationCode("https://relay.example").Reveal()
	for file, want := range map[string]string{
		s.Write("short", code[:30]): "incomplete",
		s.Write("empty", ""):        "not a registration code",
		code:                        "takes a file",
		"-":                         "standard input is empty",
	} {
		r := s.Try("init", "--yes", "--no-publish", "--registration-code-file", file)
		if r.Status != apperr.ExitUsage || !strings.Contains(r.Err, want) || strings.Contains(r.Err, code[8:30]) {
			t.Errorf("status %d, want %q: %s", r.Status, want, r.Err)
		}
	}
	s.Says(apperr.ExitOK, "[]", "identity", "list", "--json")
}

func TestBanAndUnban(t *testing.T) {
	s, url := stageWithRelay(t)
	s.Must("init", "--yes", "--relay", url)
	s.Says(apperr.ExitOK, "127.0.0.0/24", "relay", "ban", "127.0.0.1", "--note", "flood")
	s.Says(apperr.ExitTransientAt, "banned your network", "publish", "--force")
	s.Says(apperr.ExitOK, "banned your network", "status")
	s.Says(apperr.ExitOK, "flood", "relay", "ban", "--list")
	s.Must("relay", "ban", "2001:DB8::1", "203.0.113.9:4711", "::ffff:198.51.100.7/120")
	got := strings.Fields(s.Must("relay", "ban", "--list", "--jq", "map(.value) | sort | .[]"))
	if want := []string{"127.0.0.0/24", "198.51.100.0/24", "2001:db8::/56", "203.0.113.0/24"}; !slices.Equal(got, want) {
		t.Errorf("bans %v, want %v", got, want)
	}
	for want, args := range map[string][]string{
		"widest":         {"ban", "0.0.0.0/0"},
		"not an address": {"ban", "relay.example"},
		"one line":       {"ban", "192.0.2.1", "--note", "a\nb"},
		"either":         {"ban"},
		"no ban of":      {"unban", "127.0.0.1/32"},
		"365 days":       {"invite", "--expires", "0"},
		"full ACE ID":    {"allow", "alice"},
	} {
		if r := s.Try(append([]string{"relay"}, args...)...); r.Status == apperr.ExitOK || !strings.Contains(r.Err, want) {
			t.Errorf("%v: status %d, want %q: %s", args, r.Status, want, r.Err)
		}
	}
	s.Must("relay", "unban", "127.0.0.0/24")
	s.Must("publish", "--force")
	for _, want := range []string{`"action":"ban","target":"127.0.0.0/24","request":{"note":"flood"},"outcome":"done"`, `"action":"unban","target":"127.0.0.0/24","outcome":"done"`} {
		if log := auditLog(t, s); !strings.Contains(log, want) {
			t.Errorf("the audit log lacks %s: %s", want, log)
		}
	}
}

func TestFurtherRelayNeedsACodeAndReportsABan(t *testing.T) {
	s, home := stageWithRelay(t)
	operator, private := stageWithRelay(t, "--registration", "closed")
	s.Must("init", "--yes", "--relay", home)
	s.Says(apperr.ExitNotAllowed, "ace relay invite", "identity", "relay", "add", private, "--yes", "--json")
	s.Env["ACE_REGISTRATION_CODE"] = operator.Must("relay", "invite")
	s.Must("identity", "relay", "add", private, "--yes")
	operator.Must("relay", "ban", "127.0.0.1")
	s.Says(apperr.ExitOK, private+" has banned your network", "status", "--json")
}

func TestReloadClosesRegistration(t *testing.T) {
	s := clitest.NewStage(t)
	settings := "public_url = 'https://relay.example'\nlisten = '127.0.0.1:0'\n"
	file := s.Write("relay.toml", settings)
	p := startRelay(t, nil, nil, "ace", "relay", "serve", "--config", file)
	status := []string{"relay", "status", "--data", p.ready.Data, "--jq", ".registration"}
	s.Says(apperr.ExitOK, "open", status...)
	s.Write("relay.toml", settings+"registration = 'closed'")
	p.signal(syscall.SIGHUP)
	p.logs("configuration reloaded.*changed=.registration")
	s.Says(apperr.ExitOK, "closed", status...)
}

func TestUnitWithAutomaticTLS(t *testing.T) {
	s := clitest.NewStage(t)
	file := s.Write("relay.toml", "acme.domain = 'relay.example'")
	for start, flags := range map[string][]string{
		"--domain relay.example --registration closed": {"--domain", "https://Relay.Example/", "--registration", "Closed"},
		"--config " + file: {"--config", file},
	} {
		unit := s.Must(append([]string{"relay", "unit", "--program", "/bin/sh"}, flags...)...)
		lines := strings.Split(unit, "\n")
		if !slices.Contains(lines, "ExecStart=/bin/sh relay serve "+start) || !slices.Contains(lines, "AmbientCapabilities=CAP_NET_BIND_SERVICE") ||
			!slices.Contains(lines, "CapabilityBoundingSet=CAP_NET_BIND_SERVICE") || strings.Contains(unit, "PrivateUsers") {
			t.Errorf("%v:\n%s", flags, unit)
		}
		if analyze, err := exec.LookPath("systemd-analyze"); err == nil {
			service := s.Write("ace-relay.service", unit+"\n")
			if out, err := exec.Command(analyze, "security", "--offline=yes", "--threshold=20", service).CombinedOutput(); err != nil {
				t.Errorf("security: %v: %s", err, out)
			}
		}
	}
	s.Says(apperr.ExitOK, "ListenStream=443", "relay", "unit", "--socket", "--domain", "relay.example")
	for _, flag := range []string{"--domain", "--registration"} {
		s.Says(apperr.ExitUsage, flag, "relay", "unit", "--program", "/bin/sh", flag, "a.example\nUser=root")
	}
}
