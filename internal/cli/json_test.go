package cli

import (
	"fmt"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/unlock"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
)

// withoutJSON lists the commands whose answer is no JSON document.
var withoutJSON = []string{"ace api openapi", "ace api serve", "ace completion", "ace demo", "ace gen", "ace help", "ace listen unit", "ace man", "ace mcp", "ace mcp config", "ace mcp hook", "ace relay unit", "ace skill", "ace tui", "ace web"}

// needServers lists the commands that cannot succeed without PostgreSQL or systemd.
// TestPostgresOperation in relaycmd and the tests of listencmd under systemd
// check their output against the schema.
var needServers = []string{"ace relay install", "ace relay migrate", "ace relay uninstall", "ace service install api", "ace service install web"}

// TestJSONContract runs every command with --json against a real relay and
// holds what it prints against the schema that ace --json-schema prints.
func TestJSONContract(t *testing.T) {
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	seen := map[string]bool{}
	check := func(command, out string) {
		t.Helper()
		seen[command] = true
		clitest.ValidateLines(t, s, command, out)
	}
	do := func(args ...string) string {
		t.Helper()
		out := s.Must(append(args, "--json")...)
		check(commandOf(t, args), out)
		return out
	}

	check("ace relay serve", s.Relay())
	do("init", "--yes", "--name", "alice", "--relay", "dev", "--profiles", "text,commerce")
	do("init", "--yes", "--name", "alice", "--if-missing")
	do("unlock")
	if unlock.Check() == nil {
		do("lock")
	}
	seen["ace lock"] = true // it fails without a kernel keyring
	do("init", "--yes", "--name", "bob", "--relay", "dev", "--handle", "bob", "--contact", "open", "--profiles", "text,commerce")
	bob := s.Must("--as", "bob", "identity", "show", "--jq", ".ace_id")
	alice := s.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	do("identity", "show", "bob")
	do("identity", "list")
	configCommands(s, do)
	tokenCommands(do)
	webCommands(s, do)
	do("--as", "alice", "status")
	do("--as", "alice", "status", "--offline")
	do("--as", "alice", "doctor")
	do("--as", "bob", "publish")
	do("--as", "alice", "lookup", bob, bob)

	do("--as", "alice", "connect", bob, "--note", "hi")
	do("--as", "bob", "pull")
	do("--as", "bob", "contact", "requests")
	do("--as", "bob", "contact", "reject", alice)
	s.Must("--as", "alice", "pull")
	s.Must("--as", "alice", "connect", bob)
	s.Must("--as", "bob", "pull")
	do("--as", "bob", "contact", "accept", alice, "--name", "ally")
	s.Must("--as", "alice", "pull")
	do("--as", "alice", "contact", "list")
	wait(s, do, bob)

	do("--as", "alice", "send", bob, "hello")
	do("--as", "bob", "listen", "--once")
	do("--as", "bob", "inbox")
	do("--as", "bob", "inbox", "list")
	message := s.Must("--as", "bob", "inbox", "--jq", ".[0].message_id")
	do("--as", "bob", "read", message)
	for _, command := range []string{"false", "true"} {
		r := s.Try("--as", "bob", "listen", "--once", "--json", "--exec", "--", command)
		check("ace listen", r.Out)
	}
	do("--as", "bob", "unack", message)
	s.Try("--as", "bob", "listen", "--once", "--exec", "--", "false")
	do("--as", "bob", "inbox", "list", "--unhandled")
	do("--as", "bob", "ack", message)
	do("--as", "bob", "ack", "--all")
	do("--as", "bob", "unack", message)
	for _, command := range []string{"archive", "trash", "restore"} {
		do("--as", "bob", command, message)
	}
	do("--as", "bob", "search", "hello")
	do("--as", "bob", "reply", message, "hi")
	do("--as", "bob", "trace", message)
	do("--as", "alice", "trace", message)
	do("--as", "alice", "audit")
	s.Must("--as", "alice", "pull")
	do("--as", "alice", "outbox", "list")
	do("--as", "alice", "outbox", "show", message)
	do("--as", "alice", "wait", "receipt", message)
	do("--as", "alice", "wait", "answer", message)
	question := []string{"--as", "alice", "ask", "bob", "ready?", "--request-id", "question"}
	s.Timeout = clitest.TimeoutOnceReceiving(s.Dir, "alice")
	s.Says(22, "no answer within", append(question, "--timeout", "1s")...)
	s.Timeout = nil
	s.Must("--as", "bob", "pull")
	s.Must("--as", "bob", "reply", strings.TrimSpace(s.Must("--as", "bob", "search", "ready", "--jq", ".[0].message_id")), "yes")
	do(question...)
	do("--as", "bob", "wait", "message")
	do("--as", "bob", "wait", "news", "--cursor", "test")
	for _, command := range []string{"install", "status", "uninstall", "renew"} {
		if runtime.GOOS == "linux" { // the stage hides systemd, but launchd would get a real agent
			do("--as", "bob", "service", command)
		}
		seen["ace service "+command] = true
	}
	for _, command := range []string{"status", "uninstall"} {
		do("--as", "bob", "service", command, "api")
		do("--as", "bob", "service", command, "web")
	}
	do("--as", "alice", "inspect", message, "--as-relay")
	do("--as", "alice", "outbox", "retry", message)
	do("--as", "alice", "outbox", "abandon", message)
	do("--as", "alice", "send", bob, "--type", "rfq", "--thread", "t", "--set", "need=x")
	s.Must("--as", "bob", "pull")
	do("--as", "bob", "thread", "list")
	do("--as", "bob", "thread", "show", "t")
	do("--as", "bob", "delegation", "issue", alice)
	say(s, do, bob)
	do("--as", "alice", "delegation", "verify", s.Write("credential.json", s.Must("--as", "bob", "delegation", "issue", alice)))
	s.Quarantine("alice", `{"a":1}`)
	do("--as", "alice", "quarantine", "list")
	do("--as", "alice", "quarantine", "show", "1")
	do("--as", "alice", "quarantine", "drop", "1", "--yes")
	decide(s, do, bob)
	meshCommands(s, do, alice)

	do("--as", "alice", "contact", "show", bob)
	do("--as", "alice", "contact", "name", bob, "bob")
	do("--as", "alice", "outbox", "prune")
	do("--as", "bob", "inbox", "prune", "--older-than", "14d", "--dry-run")
	do("--as", "bob", "inbox", "prune", "--older-than", "14d")
	do("--as", "alice", "wake", "set", testnet.RefusingURL(s.T), "--token-file", s.Write("token", strings.Repeat("A", 22)))
	do("--as", "alice", "wake", "clear")

	fileCommands(s, do, bob)
	relayListCommands(s, do)
	admit(s, do, alice, bob)
	renew(s, do)

	do("profile", "list")
	do("profile", "show", "commerce")
	do("--as", "alice", "profile", "install", "delegation")
	do("--as", "alice", "profile", "remove", "delegation", "--yes")
	do("profile", "new", "example:note:1")
	do("profile", "digest", s.Write("manifest.json", manifest))
	do("explain")
	do("explain", "kel_conflict")
	do("version")
	do("relay", "check-config", "--public-url", "https://relay.example", "--print")
	inspect(s, do, alice)
	keep(s, do, alice)
	pairingCommands(s, do)
	operate(s, do, alice)

	for command, answers := range leaves(t) {
		if slices.Contains(withoutJSON, command) != (len(answers) == 0) {
			t.Errorf("%s: has %d types of answer", command, len(answers))
		}
		if len(answers) > 0 && !seen[command] && !slices.Contains(needServers, command) {
			t.Errorf("%s was not run", command)
		}
	}
}

const manifest = `{"id":"example:note:1","messages":[{"type":"example:note:1","schema":{"type":"object","properties":{},"required":[],"additionalProperties":false}}]}`

// fileCommands sends a file from alice to bob, and cancels a second one.
func fileCommands(s *clitest.Stage, do func(...string) string, bob string) {
	s.T.Helper()
	for _, name := range []string{"alice", "bob"} {
		s.Must("--as", name, "profile", "install", "file")
		s.Must("--as", name, "publish")
	}
	send := []string{"--as", "alice", "send", bob, "--file", s.Write("report", "x"), "--jq", ".message_id"}
	id := s.Must(send...)
	s.Must("--as", "bob", "pull")
	do("--as", "bob", "file", "list")
	do("--as", "bob", "file", "show", id)
	do("--as", "bob", "file", "save", id, "-o", filepath.Join(s.Dir, "saved"))
	do("--as", "alice", "file", "cancel", s.Must(append(send, "--no-attempt")...))
}

// relayListCommands gives a new identity a second relay and takes it away again.
func relayListCommands(s *clitest.Stage, do func(...string) string) {
	s.T.Helper()
	other := clitest.NewStage(s.T)
	other.Relay()
	url := other.Must("wait", "relay", "--relay", "dev", "--jq", ".relay")
	home := filepath.Join(s.Dir, "two-relays")
	s.Must("--home", home, "init", "--yes", "--relay", "dev")
	do("--home", home, "identity", "relay", "add", url, "--yes")
	do("--home", home, "identity", "relay", "list")
	do("--home", home, "identity", "relay", "remove", url, "--yes")
}

// renew runs the commands that replace keys, once for each form of answer.
func renew(s *clitest.Stage, do func(...string) string) {
	s.T.Helper()
	next := func(n string) string { return filepath.Join(s.Dir, ".config/ace-recovery/bob"+n+".next-root") }
	do("--as", "bob", "identity", "log", "--verify")
	do("--as", "bob", "identity", "delegate", "--dry-run")
	do("--as", "bob", "identity", "delegate")
	do("--as", "bob", "identity", "rotate", "--yes")
	do("identity", "recover", "--rehearse", "--next-root", next("-2"))
	do("identity", "recover", "--yes", "--next-root", next("-2"))
}

// admit runs the commands about who may write to whom.
func admit(s *clitest.Stage, do func(...string) string, alice, bob string) {
	s.T.Helper()
	invitation := filepath.Join(s.Dir, "invitation")
	do("--as", "alice", "permit", "list")
	do("--as", "alice", "permit", "renew", bob)
	do("--as", "alice", "why", bob)
	do("--as", "alice", "maintain")
	do("--as", "bob", "contact", "block", alice, "--dry-run")
	do("--as", "bob", "contact", "block", alice, "--yes")
	do("--as", "bob", "contact", "unblock", alice)
	do("--as", "bob", "contact", "invite", alice, "-o", invitation)
	do("--as", "alice", "contact", "import", invitation)
	do("--as", "bob", "trash", "delete", s.Must("--as", "bob", "inbox", "list", "--jq", ".[0].message_id"), "--yes")
	do("--as", "bob", "trash", "empty", "--yes")
	do("--as", "bob", "contact", "erase", alice, "--dry-run")
	do("--as", "alice", "contact", "erase", bob, "--yes")
	do("--as", "bob", "contact", "forget", alice, "--dry-run")
	do("--as", "bob", "contact", "forget", alice, "--yes")
	do("--as", "bob", "why", alice, "--offline")
	do("--as", "bob", "contact", "revoke", alice, "--dry-run")
	do("--as", "bob", "contact", "revoke", alice, "--yes")
}

// inspect runs the commands that look into objects.
func inspect(s *clitest.Stage, do func(...string) string, alice string) {
	s.T.Helper()
	a, b := filepath.Join(s.Dir, "driver-a"), filepath.Join(s.Dir, "driver-b")
	now := fmt.Sprint(time.Now().Unix())
	packet := filepath.Join(s.Dir, "packet.json")
	s.Must("interop", "gen-identity", a, "--handle", "alice", "--now", now)
	s.Must("interop", "gen-identity", b, "--now", now)
	s.Must("interop", "create-packet", a, "--to-agent", filepath.Join(b, "agent.json"), "--kind", "text", "--message", "hi", "--out", packet, "--now", now)
	do("packet", "verify", packet, "--sender", filepath.Join(a, "card.json"))
	do("inspect", packet, "--as-relay", "--recipient", filepath.Join(b, "agent.json"))
	do("kel", "verify", filepath.Join(a, "agent.json"))
	do("descriptor", "verify", filepath.Join(a, "agent.json"))
	do("descriptor", "verify", filepath.Join(a, "card.json"))
	do("permit", "verify", permit(s, alice), "--issuer", filepath.Join(s.Dir, ".local/share/ace/identities/alice/kel.json"))
}

// operate runs the operator's commands on the relay of the stage, and ends it.
func operate(s *clitest.Stage, do func(...string) string, alice string) {
	s.T.Helper()
	s.Env["ACE_RELAY_DATA"] = filepath.Join(s.Dir, "relay")
	backup := filepath.Join(s.Dir, "one.backup")
	do("relay", "status")
	do("relay", "id", "list")
	do("relay", "id", "show", alice)
	do("relay", "id", "suspend", alice)
	do("relay", "id", "resume", alice)
	do("relay", "quota", "set", alice, "--entries", "5", "--bytes", "1000000")
	do("relay", "quota", "show", alice)
	do("relay", "handle", "reserve", "admin")
	do("relay", "handle", "list")
	do("relay", "handle", "release", "admin")
	do("relay", "allow", alice)
	do("relay", "allow", "--list")
	do("relay", "disallow", alice)
	do("relay", "invite")
	do("relay", "invite", "--list")
	do("relay", "uninvite", s.Must("relay", "invite", "--jq", ".id"))
	do("relay", "ban", "192.0.2.0/24")
	do("relay", "ban", "--list")
	do("relay", "unban", "192.0.2.0/24")
	do("relay", "backup", "-o", backup)
	do("relay", "verify")
	do("relay", "gc")
	do("relay", "id", "purge", alice, "--yes", "--confirm", alice)
	url := s.Must("relay", "status", "--jq", ".public_url")
	do("relay", "bench", "send", "--url", url, "--count", "4", "--warmup", "0s", "--clients", "1", "--recipients", "1")
	do("relay", "bench", "listen", "--url", url, "--duration", "100ms", "--streams", "1")
	do("relay", "drain")
	do("relay", "restore", backup, "--data", filepath.Join(s.Dir, "restored"))
	do("relay", "reset", "--data", filepath.Join(s.Dir, "restored"), "--yes", "--confirm", "restored")
}

// permit writes a permit of alice's for bob to a file.
func permit(s *clitest.Stage, alice string) string {
	s.T.Helper()
	app := command.NewInvocation(s.IO(""))
	app.Options.Identity = "alice"
	id, err := app.CurrentIdentity()
	if err != nil {
		s.T.Fatal(err)
	}
	now := time.Now().Unix()
	unlocked, err := id.Store.Unlock(nil, now)
	if err != nil {
		s.T.Fatal(err)
	}
	defer unlocked.Destroy()
	subject := s.Must("--as", "bob", "identity", "show", "--jq", ".ace_id")
	p, err := admission.IssuePermit(unlocked.Identity, subject, now, 3600)
	if err != nil {
		s.T.Fatal(err)
	}
	if p.Issuer != alice {
		s.T.Fatalf("permit of %s", p.Issuer)
	}
	return s.Write("permit.json", string(p.Raw()))
}

// commandOf returns the path of the command that the arguments name.
func commandOf(t *testing.T, args []string) string {
	t.Helper()
	root := root(command.NewInvocation(clitest.NewStage(t).IO("")), nil)
	c, _, err := root.Find(args)
	if err != nil {
		t.Fatal(err)
	}
	return c.CommandPath()
}

// quantities lists the members that are integers and no times.
var quantities = []string{"number", "removed", "output_bytes",
	"seq", "kel_seq", "revision", "pruned", "signature_seq", "in_s", "retry_after_s", "backlog", "generation", "identities", "quarantined", "strangers",
	"messages", "outgoing",
	"entries", "bytes", "entries_most", "bytes_most", "stored_bytes", "size", "done", "seed", "delay_ms",
	"count", "accepted", "accepted_per_second", "accepted_bytes", "events", "events_missing", "duration_ms", "opening_ms",
	"p50_us", "p90_us", "p99_us", "p999_us", "max_us",
	"relay_bytes_per_stream", "relay_cpu_ms", "relay_cpu_us_per_send", "relay_fsyncs", "bench_cpu_us_per_send",
}

// TestMemberNames pins the rules of the contract about names: times end in _at
// and are integers, and what peers write freely stands below untrusted.
func TestMemberNames(t *testing.T) {
	free := []string{"body", "note", "description", "image", "tags", "pay"}
	var walk func(command string, of reflect.Type, untrusted bool)
	walk = func(command string, of reflect.Type, untrusted bool) {
		for of.Kind() == reflect.Pointer || of.Kind() == reflect.Slice && of != view.RawType {
			of = of.Elem()
		}
		if of.Kind() != reflect.Struct {
			return
		}
		for _, m := range view.MembersOf(of) {
			base := m.Of
			if base.Kind() == reflect.Pointer {
				base = base.Elem()
			}
			isTime := base.Kind() == reflect.Int64 && !slices.Contains(quantities, m.Name) && !slices.Contains(meshQuantities, m.Name)
			namesTime := strings.HasSuffix(m.Name, "_at") || m.Name == "valid_until"
			if namesTime != isTime && m.Name != "at" && m.Name != "since" {
				t.Errorf("%s: member %s is %s", command, m.Name, base)
			}
			own := command == "ace outbox show" && m.Name == "body" || strings.HasPrefix(command, "ace relay ") && m.Name == "note" // the operator's
			ownCard := m.Name == "card" && m.Of == reflect.TypeFor[view.CardUntrusted]()
			if slices.Contains(free, m.Name) && !untrusted && !own {
				t.Errorf("%s: member %s is not below untrusted", command, m.Name)
			}
			walk(command, m.Of, untrusted || ownCard || m.Name == "untrusted")
		}
	}
	for command, answers := range leaves(t) {
		for _, v := range answers {
			walk(command, reflect.TypeOf(v), false)
		}
	}
}

// say runs the commands about what identities say of themselves.
func say(s *clitest.Stage, do func(...string) string, bob string) {
	s.T.Helper()
	credential := s.Write("handed.json", s.Must("--as", "bob", "delegation", "issue", s.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")))
	s.Must("--as", "alice", "profile", "install", "delegation")
	do("--as", "alice", "delegation", "publish", credential)
	do("--as", "alice", "delegation", "list")
	do("--as", "alice", "card", "set", "--description", "x", "--tag", "a,b", "--pay", "eip155:1:0xab", "--erc8004", "eip155:1:0xab=7", "--listed", "--settlement", "stripe-link")
	do("--as", "alice", "card", "show")
	do("--as", "alice", "card", "show", bob)
	do("--as", "alice", "card", "set", "--clear", "tag", "--no-publish")
	do("--as", "alice", "card", "diff")
	do("--as", "alice", "card", "registration", bob, s.Write("registration.json", `{}`))
	do("--as", "bob", "find")
	do("--as", "bob", "find", "--all")
	do("--as", "alice", "delegation", "withdraw", bob)
	s.Must("--as", "alice", "profile", "remove", "delegation", "--yes")
}

// decide runs the commands about what the policy keeps back.
func decide(s *clitest.Stage, do func(...string) string, bob string) {
	s.T.Helper()
	s.Env["ACE_CONFIG"] = s.Write("policy.toml", `
[identities.alice.policy]
rules = [{ do = "ask" }]
[identities.bob.policy]
rules = [{ direction = "in", do = "deny" }]
`)
	defer delete(s.Env, "ACE_CONFIG")
	held := func() string { return s.Must("--as", "alice", "send", bob, "held", "--jq", ".message_id") }
	do("--as", "alice", "send", bob, "held")
	do("--as", "alice", "outbox", "deny", held())
	do("--as", "alice", "outbox", "approve", held())
	s.Must("--as", "bob", "pull")
	do("--as", "bob", "quarantine", "list")
	number := s.Must("--as", "bob", "quarantine", "list", "--jq", ".[0].number")
	do("--as", "bob", "quarantine", "show", number)
	do("--as", "bob", "quarantine", "release", number)
}
