package identitycmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

func newIdentityLogCmd(a *command.Invocation) *cobra.Command {
	var verify bool
	var since int64
	c := &cobra.Command{
		Use:   "log [NAME] [--verify] [--since SEQ]",
		Short: "Show the key event log of an identity",
		Long: `Verify and show an identity's key event log, the public history of its keys, and
how much room the log has left. This needs no passphrase.

--verify also fetches the home relay's copy, and fails if that has newer or
different events.`,
		ValidArgsFunction: a.Complete(1, command.IdentityValues),
	}
	c.Flags().BoolVar(&verify, "verify", false, "compare with the home relay's copy")
	c.Flags().Int64Var(&since, "since", 0, "start at the event with this `SEQ` number")
	return a.Leaf(c, 0, 1, []any{logResult{}}, func(ctx context.Context, args []string) error {
		return runIdentityLog(ctx, a, args, verify, since)
	})
}

// logResult is the result of ace identity log. RelayCopy is same, older or none, or
// null without --verify.
type logResult struct {
	Name      string      `json:"name"`
	ACEID     string      `json:"ace_id"`
	Usable    bool        `json:"usable"`
	Events    []loggedKey `json:"events"`
	Budget    budgetUsed  `json:"budget"`
	RelayCopy *string     `json:"relay_copy"`
}

// loggedKey is a log event. The KeyDigest of a rotation equals the NextDigest of the
// previous root's event.
type loggedKey struct {
	Seq          int64   `json:"seq"`
	Type         string  `json:"type"`
	CreatedAt    int64   `json:"created_at"`
	KeyDigest    string  `json:"key_digest"`
	NextDigest   *string `json:"next_digest"`
	KeyExpiresAt *int64  `json:"key_expires_at"`
	Hash         string  `json:"hash"`
}

// budgetUsed is a log's size and its limits. StrangerEvents is the longest log from
// which strangers accept a contact request.
type budgetUsed struct {
	Events         int `json:"events_used"`
	MostEvents     int `json:"events_limit"`
	Bytes          int `json:"bytes_used"`
	MostBytes      int `json:"bytes_limit"`
	Appends        int `json:"appends_left"`
	StrangerEvents int `json:"stranger_events_limit"`
}

func (r logResult) Render(p *view.Page) {
	p.Head("SEQ", "TYPE", "TIME", "KEY", "NEXT", "EXPIRES")
	for _, e := range r.Events {
		p.Row(p.Number(e.Seq), e.Type, p.Time(e.CreatedAt), digest(p, &e.KeyDigest), digest(p, e.NextDigest), p.TimeOr(e.KeyExpiresAt))
	}
	b := r.Budget
	sentence(p, "%d of %d events and %d of %d bytes used: room for %s", b.Events, b.MostEvents, b.Bytes, b.MostBytes, view.Count(b.Appends, "more event"))
	if b.Events > b.StrangerEvents {
		sentence(p, "strangers refuse your contact requests, because the log has more than %d events", b.StrangerEvents)
	}
	if r.RelayCopy != nil {
		p.Line("%s", map[string]string{copySame: "the relay serves the same log", copyOlder: "the relay serves an older log", copyNone: "the relay serves no log"}[*r.RelayCopy])
	}
}

// digest shows a digest: whole in a pipe, shortened on a terminal.
func digest(p *view.Page, d *string) string {
	if d == nil {
		return "-"
	}
	if p.TTY {
		return (*d)[:16] + "…"
	}
	return *d
}

const (
	copySame  = "same"
	copyOlder = "older"
	copyNone  = "none"
)

func runIdentityLog(ctx context.Context, a *command.Invocation, args []string, verify bool, since int64) error {
	id, err := named(a, args)
	if err != nil {
		return err
	}
	log, err := id.Store.Log(a.Now())
	if err != nil {
		return err
	}
	if since < 0 || since > log.Seq() {
		return apperr.Usagef("--since must be an event number from 0 to %d, not %d", log.Seq(), since)
	}
	answer := describeOwnLog(id.Name, log, since, a.Now())
	if verify {
		relayCopy, err := compareWithRelay(ctx, a, id, log)
		if err != nil {
			return err
		}
		answer.RelayCopy = &relayCopy
	}
	return a.Print(answer)
}

func describeOwnLog(name string, log *kel.State, since, now int64) logResult {
	left, used := log.Budget(), len(log.Raw())
	r := logResult{Name: name, ACEID: log.ACEID(), Usable: log.Usable(now), Events: []loggedKey{}, Budget: budgetUsed{
		Events: len(log.Events()), MostEvents: wire.MaxKELEvents, Bytes: used, MostBytes: used + left.Bytes,
		Appends: left.Appends(), StrangerEvents: wire.MaxStrangerKELEvents,
	}}
	for _, e := range log.Events()[since:] {
		r.Events = append(r.Events, loggedKey{
			Seq: e.Seq, Type: e.Type, CreatedAt: e.TS, KeyDigest: kel.Commitment(wire.SchemeMLDSA65, e.Key),
			NextDigest: view.OrNull(e.Next), KeyExpiresAt: view.TimeOrNull(e.NotAfter), Hash: e.Hash,
		})
	}
	return r
}

// compareWithRelay compares the home relay's copy of the log with the local one.
// Code: kel_conflict if the relay has newer or different events.
func compareWithRelay(ctx context.Context, a *command.Invocation, id *app.Identity, log *kel.State) (string, error) {
	relay, err := a.HomeRelay(id)
	if err != nil {
		return "", err
	}
	if relay == "" {
		return "", a.ErrNoRelay(id)
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	own, err := a.LookupOwn(ctx, relay, log.ACEID(), a.URLPolicy(id), a.Now())
	if err != nil {
		return "", err
	}
	if own.Log == nil {
		return copyNone, nil
	}
	outcome, _, err := kel.Reconcile(log, own.Log)
	switch {
	case err != nil || outcome != kel.Unchanged:
		return "", rekey.OutdatedLog(relay, log, own.Log, outcome, err)
	case own.Log.Seq() < log.Seq():
		return copyOlder, nil
	}
	return copySame, nil
}
