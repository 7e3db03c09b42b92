// Package calendar_test lets three people use the command line now and then for 400
// virtual days, and checks what is promised about absence.
package calendar_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestMain(m *testing.M) { clitest.Main(m, cli.Main, cli.Run) }

const (
	hour = 3600
	day  = 24 * hour
)

// world is a relay and its users, who share one clock.
type world struct {
	*clitest.Stage
	relay  string
	people []*person
	log    []string
}

type person struct {
	*world
	name, id  string
	reconnect bool
	// old behaves as the release 835bee1. program is that release, built with the tag
	// failpoint, or "" to imitate it.
	old     bool
	program string
	db      *store.Store // nil with a program
	last    int64        // when the person last ran a command
	keyEnds int64
	// restoreOutput is what the restore has printed, for an installation that move has made.
	restoreOutput string
	told          string // everything on standard error
}

func newWorld(t *testing.T) *world {
	w := &world{Stage: clitest.NewStage(t)}
	_, url, _ := strings.Cut(w.Relay(), `"url":"`)
	w.relay, _, _ = strings.Cut(url, `"`)
	w.Env["ACE_ALLOW_LOOPBACK"] = "1"
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("\n" + strings.Join(w.log[max(0, len(w.log)-60):], "\n"))
		}
	})
	return w
}

func (w *world) now() int64 { return w.Ahead.Load() }

// add creates an identity with the default settings, and makes it a contact of all others.
func (w *world) add(name string, old bool) *person {
	p := &person{world: w, name: name, old: old, keyEnds: w.now() + 180*day}
	if old {
		p.program = os.Getenv("ACE_TEST_OLD_PEER")
	}
	p.must("init", "--yes", "--name", name, "--relay", w.relay)
	p.id = p.look("identity", "show", "--jq", ".ace_id")
	if p.program == "" {
		db, err := store.Open(w.T.Context(), w.Dir+"/"+name+"/identities/"+name+"/store.db", suite.NewSeed()) // no content is read
		clitest.Must(w.T, err)
		w.T.Cleanup(func() { db.Close() })
		p.db = db
	}
	for _, other := range w.people {
		other.invite(p)
	}
	w.people = append(w.people, p)
	return p
}

func (p *person) invite(other *person) {
	file := fmt.Sprintf("%s/invitation-%d", p.Dir, len(p.log))
	p.must("contact", "invite", other.id, "-o", file)
	other.must("contact", "import", file)
	other.must("connect", p.id)
	p.must("pull")
	other.must("pull")
}

// run runs a command as the person.
func (p *person) run(args ...string) clitest.Result {
	p.T.Helper()
	if p.old && p.db != nil {
		p.imitateRelease()
	}
	r := p.exec(args)
	var said []string
	for line := range strings.Lines(r.Err) {
		if !strings.Contains(line, "--allow-loopback") {
			said = append(said, strings.TrimSpace(line))
		}
	}
	line := fmt.Sprintf("day %.2f %s: %s: %d %q", float64(p.now())/day, p.name, strings.Join(args, " "), r.Status, said)
	for _, q := range p.people {
		line = strings.ReplaceAll(line, q.id, q.name)
	}
	p.log, p.told = append(p.log, line), p.told+r.Err
	if text := r.Out + r.Err; !p.old && (strings.Contains(text, "not trust") || r.Status == apperr.ExitNotAuthentic) {
		p.T.Fatalf("a contact is called untrustworthy: %s", text)
	}
	return r
}

func (p *person) exec(args []string) clitest.Result {
	args = append([]string{"--home", p.Dir + "/" + p.name}, args...)
	if p.program == "" {
		return p.Try(args...)
	}
	var out, stderr bytes.Buffer
	cmd := exec.Command(p.program, args...)
	cmd.Env = []string{"HOME=" + p.Dir, "ACE_ALLOW_LOOPBACK=1", "ACE_FAILPOINT_CLOCK=" + strconv.FormatInt(p.now(), 10)}
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		p.T.Fatal(err)
	}
	return clitest.Result{Status: cmd.ProcessState.ExitCode(), Out: out.String(), Err: stderr.String()}
}

func (p *person) must(args ...string) string {
	p.T.Helper()
	r := p.run(args...)
	if r.Status != 0 {
		p.T.Fatalf("%s: ace %s: %+v", p.name, strings.Join(args, " "), r)
	}
	return strings.TrimSpace(r.Out)
}

// delegate replaces the signing key. The command would compare the virtual clock with the
// real one in the relay's Date header, so it publishes in a second step.
func (p *person) delegate(flags ...string) {
	p.T.Helper()
	p.must(append([]string{"identity", "delegate", "--yes", "--no-publish"}, flags...)...)
	p.must("publish")
}

// look reads local state. It takes no notice away from the person.
func (p *person) look(args ...string) string {
	p.T.Helper()
	r := p.exec(append(args, "--quiet"))
	if r.Status != 0 {
		p.T.Fatalf("%s: ace %s: %+v", p.name, strings.Join(args, " "), r)
	}
	return strings.TrimSpace(r.Out)
}

func (p *person) inbox() []string {
	return strings.Fields(p.look("inbox", "list", "--limit", "1000", "--jq", ".[].untrusted.body.message"))
}

func (p *person) canWriteTo(other *person) bool {
	return slices.Contains(strings.Fields(p.look("permit", "list", "--held", "--jq", `.[] | select(.valid) | .ace_id`)), other.id)
}

// served returns the person's "card" or "descriptor" as a stranger gets it from the relay.
func (p *person) served(document string) string {
	response, err := http.Get(p.relay + "/v1/" + document + "/" + p.id)
	clitest.Must(p.T, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	clitest.Must(p.T, err)
	return string(body)
}

func (p *person) checkClosed() {
	p.T.Helper()
	if card := p.served("card"); !strings.Contains(card, `"contact":"closed"`) {
		p.T.Fatalf("the card of %s is not closed: %.200s", p.name, card)
	}
}

// imitateRelease edits the store so that the next command renews a permit only in its last
// ten days, and never asks a lapsed contact. Other peers notice no other difference.
func (p *person) imitateRelease() {
	now := time.Now().Unix() + p.now()
	clitest.Must(p.T, p.db.Update(p.T.Context(), func(tx *store.Tx) error {
		for _, other := range p.people {
			issued, ok, err := tx.Permit(other.id, store.PermitIssued)
			if err != nil {
				return err
			}
			if !ok {
				continue
			}
			issued.IssuedAt = issued.ExpiresAt - 30*day
			due, err := isDueInRelease(tx, other.id, issued, now)
			if !due {
				issued.IssuedAt = now // no renewal is due within a day of this
			}
			if err == nil {
				err = tx.SetPermit(other.id, store.PermitIssued, issued)
			}
			if err == nil {
				err = tx.SetRequestRepeated(other.id, now)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}))
}

func isDueInRelease(tx *store.Tx, peer string, issued store.Permit, now int64) (bool, error) {
	if err := tx.SetPermit(peer, store.PermitIssued, issued); err != nil {
		return false, err
	}
	return tx.ContactDueARenewal(peer, store.Renewal{Now: now, IssuedBy: now - day, EndsBy: now + 10*day})
}
