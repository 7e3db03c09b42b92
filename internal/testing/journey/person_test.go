package journey

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// commandTimeout ends a command that hangs. It is long enough for a busy machine.
const commandTimeout = 3 * time.Minute

// person is a member of the team, with one identity.
type person struct {
	w        *world
	name, id string
	machine  *machine
	old      *machine // the laptop from before a move, or nil
	backup   *backup  // one that can be restored, or nil
	seats    map[string]*seat
	isPaired bool
	heard    []output // what ace has printed for the person

	acknowledgements atomic.Int64 // the requests that have deleted packets for the person at a relay
}

// machine is a home folder with a clock, and what the model knows of that installation.
type machine struct {
	home string
	skew atomic.Int64 // seconds by which its clock is fast

	holdsAgents bool            // the policy holds the messages of agents
	quarantines map[*person]int // by sender: the step since which the policy quarantines its messages
	agentSince  map[string]int  // the step at which each agent first ran
	token       string          // of the remote agent
	api         *server         // nil unless the remote agent runs
}

type output struct {
	step int
	text string
}

func newPerson(w *world, name string) *person {
	p := &person{w: w, name: name, seats: map[string]*seat{}}
	p.machine = w.newMachine(name)
	return p
}

func (p *person) String() string { return p.name }

// noteAcknowledgement does nothing for nil, because the people have no ID while the team is prepared.
func (p *person) noteAcknowledgement() {
	if p != nil {
		p.acknowledgements.Add(1)
	}
}

func (w *world) newMachine(name string) *machine {
	m := &machine{home: filepath.Join(w.site.workDir(), name), quarantines: map[*person]int{}, agentSince: map[string]int{}}
	must(w.t, os.MkdirAll(filepath.Join(m.home, "run"), 0o700))
	return m
}

func (p *person) writeFile(name, text string) string {
	path := filepath.Join(p.machine.home, name)
	must(p.w.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// process is one run of ace.
type process struct {
	args  []string
	agent string          // the value of ACE_AGENT
	in    io.Reader       // nil for no input
	inTTY bool            // in is a terminal
	piped bool            // the output goes to a program
	ctx   context.Context // cancelling it kills the process; it may be nil

	out, err clitest.LockedBuffer
	stdout   io.Writer // replaces out, if not nil
}

type result struct {
	status   int
	out, err string
}

func (r result) ok() bool { return r.status == apperr.ExitOK }

// execute runs a process on a machine. Unlike the other methods, it may run concurrently.
func (w *world) execute(m *machine, c *process) int {
	env := map[string]string{
		"HOME": m.home, "XDG_RUNTIME_DIR": filepath.Join(m.home, "run"), "SYSTEMD_UNIT_PATH": m.home,
		"ACE_ALLOW_LOOPBACK": "1", "NO_COLOR": "1", "LC_ALL": "C.UTF-8",
	}
	if c.agent != "" {
		env["ACE_AGENT"] = c.agent
	}
	ctx, cancel := context.WithTimeout(cmp.Or(c.ctx, context.Background()), commandTimeout)
	defer cancel()
	return cli.Run(ctx, c.args, cli.IO{
		In: cmp.Or[io.Reader](c.in, strings.NewReader("")), Out: cmp.Or[io.Writer](c.stdout, &c.out), Err: &c.err,
		InTTY: c.inTTY, OutTTY: !c.piped, ErrTTY: !c.piped, Columns: 500, ErrColumns: 500,
		Getenv:   func(name string) (string, bool) { value, ok := env[name]; return value, ok },
		Unsetenv: func(string) {},
		Now:      func() int64 { return w.now() + m.skew.Load() },
	})
}

var unparsed = regexp.MustCompile(`unknown flag|has no command|hint: usage:`)

// start runs a process on the person's machine, and checks what it prints.
func (p *person) start(c *process) result {
	began := time.Now()
	r := result{p.w.execute(p.machine, c), c.out.String(), c.err.String()}
	line := "ace " + strings.Join(c.args, " ")
	p.w.log("%s$ %s  [status %d, %v]\n%.3000s%s", p, line, r.status, time.Since(began).Round(time.Millisecond), r.out, r.err)
	if r.status == apperr.ExitBug {
		p.w.report("advice", "a command reports a bug", "%s$ %s\n%s", p, line, r.err)
	}
	if r.status == apperr.ExitUsage && unparsed.MatchString(r.err) {
		p.w.t.Errorf("an action has typed a command that does not parse: %s\n%s", line, r.err)
	}
	p.checkSecrecy(line, r.out+r.err)
	if !c.piped {
		p.hear(line, r.out+r.err)
		if c.agent == "" {
			p.w.checkWords(c.args, r.out+r.err)
		}
	}
	return r
}

// hear records prose that the person has read.
func (p *person) hear(source, text string) {
	p.heard = append(p.heard, output{p.w.step, text})
	p.w.checkHints(source, text)
}

// run runs a command at a terminal.
func (p *person) run(args ...string) result { return p.start(&process{args: args}) }

func (p *person) mustRun(args ...string) result {
	r := p.run(args...)
	if !r.ok() {
		p.w.t.Fatalf("%s$ ace %s: %+v", p, strings.Join(args, " "), r)
	}
	return r
}

const failedQuery = "a command gives no result"

// query runs a command with --json. A failure is a violation.
func query[T any](p *person, args ...string) T { return queryOptional[T](p, "", args...) }

// queryOptional is [query] for something that the person may not have. The result is zero if the
// command fails with the code missing.
func queryOptional[T any](p *person, missing fault.Code, args ...string) (value T) {
	r := p.start(&process{args: append(args, "--json"), piped: true})
	if missing != "" && r.errorCode() == missing {
		return value
	}

	hasFindings := args[0] == "doctor" && r.status == apperr.ExitLocal
	if r.out == "" || (!r.ok() && !hasFindings) {
		p.w.report("agreement", failedQuery, "%s$ ace %s: status %d\n%s", p, strings.Join(args, " "), r.status, r.err)
		return value
	}

	must(p.w.t, json.NewDecoder(strings.NewReader(r.out)).Decode(&value))
	return value
}

// errorCode returns the code with which a command with --json has failed, or "".
func (r result) errorCode() fault.Code {
	for line := range strings.Lines(r.err) {
		var failure struct{ Error struct{ Code fault.Code } }
		if json.Unmarshal([]byte(line), &failure) == nil && failure.Error.Code != "" {
			return failure.Error.Code
		}
	}
	return ""
}

// isOffline reports whether one of the person's relays is down, or refuses the person's clock.
func (p *person) isOffline() bool {
	if p.machine.skew.Load() > 5*minute {
		return true
	}
	return slices.ContainsFunc(p.w.relays[:], func(r *relay) bool {
		return !r.isUp() && strings.Contains(string(query[json.RawMessage](p, "identity", "relay", "list")), r.url())
	})
}

// wasWarned reports whether one of the events has happened, and the person has read its warning since.
func (p *person) wasWarned(events history, warning *regexp.Regexp, commands ...string) bool {
	return events.any() && p.wasTold(events[0].step, warning, commands...)
}

// wasTold reports whether the person has read a warning since a step. If not, the person
// first runs the given commands.
func (p *person) wasTold(since int, warning *regexp.Regexp, commands ...string) bool {
	for {
		if slices.ContainsFunc(p.heard, func(o output) bool { return o.step >= since && warning.MatchString(o.text) }) {
			return true
		}
		if len(commands) == 0 {
			return false
		}
		p.run(strings.Fields(commands[0])...)
		commands = commands[1:]
	}
}

// server is a command that runs until it is stopped.
type server struct {
	ready string // the text by which it has shown that it is ready
	stop  func()
}

// serve starts a server and waits until its output matches ready. It returns nil if the
// server exits first.
func (p *person) serve(ready *regexp.Regexp, args ...string) *server {
	ctx, cancel := context.WithCancel(context.Background())
	found, exited := make(chan string, 1), make(chan struct{})
	c, m := &process{args: args, piped: true, ctx: ctx}, p.machine
	c.stdout = writerFunc(func(text []byte) {
		if match := ready.Find(text); match != nil && len(found) == 0 {
			found <- string(match)
		}
	})
	go func() {
		defer close(exited)
		p.w.execute(m, c)
	}()
	s := &server{stop: sync.OnceFunc(func() {
		cancel()
		<-exited
		p.w.log("%s$ ace %s\n%s", p, strings.Join(args, " "), &c.err)
		p.checkSecrecy("the log of ace "+args[0], c.err.String())
	})}
	select {
	case s.ready = <-found:
		return s
	case <-exited:
		s.stop()
		if p.isOffline() {
			p.w.excuse(serverOffline, p, args[0])
		} else {
			p.w.report("agreement", "a server does not start", "%s$ ace %s\n%s", p, strings.Join(args, " "), &c.err)
		}
		return nil
	}
}

type writerFunc func([]byte)

func (f writerFunc) Write(text []byte) (int, error) {
	f(text)
	return len(text), nil
}

// writePolicy stores the rules that the model has for the machine.
func (p *person) writePolicy() {
	var rules []string
	if p.machine.holdsAgents {
		rules = append(rules, `{by = "automatic", do = "ask"}`)
	}
	for sender := range maps.Keys(p.machine.quarantines) {
		rules = append(rules, fmt.Sprintf(`{direction = "in", peer = %q, do = "deny"}`, sender.id))
	}
	p.stopAPI() // a running server applies a new policy only after a delay
	p.mustRun("config", "set", "policy.rules", "["+strings.Join(rules, ", ")+"]")
}
