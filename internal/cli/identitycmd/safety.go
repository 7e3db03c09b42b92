package identitycmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/safety"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

func newIdentitySafetyCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "safety [PEER]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Show safety words to verify an identity",
		Long: `Show ten words that identify your current keys, or with PEER the keys that you
have pinned for that peer. Compare them over another channel, such as a phone
call. If the words match, you both have the same key event log.

The words are public and change with every key change. The command works
offline, and your own words need no passphrase.`,
		Example: "  ace identity safety\n  ace identity safety bob",
	}
	return a.Leaf(c, 0, 1, []any{safetyResult{}}, func(ctx context.Context, args []string) error { return runIdentitySafety(ctx, a, args) })
}

// safetyResult is what two people compare.
type safetyResult struct {
	ACEID       string   `json:"ace_id"`
	Name        string   `json:"name"` // the local name, or what was typed for a peer
	Own         bool     `json:"own"`
	Words       []string `json:"words"`
	Fingerprint string   `json:"fingerprint"`
	KELSeq      int64    `json:"kel_seq"`
	LastEvent   string   `json:"last_event"`
	ChangedAt   int64    `json:"changed_at"` // the time of that event
}

func (r safetyResult) Render(p *view.Page) {
	p.Row("ace id", r.ACEID)
	p.Row("words", strings.Join(r.Words[:safety.Words/2], " "))
	p.Row("", strings.Join(r.Words[safety.Words/2:], " "))
	p.Row("fingerprint", grouped(r.Fingerprint))
	p.Row("since", p.Time(r.ChangedAt))
}

// grouped shows a long number in groups of eight.
func grouped(s string) string {
	var groups []string
	for len(s) > 8 {
		groups, s = append(groups, s[:8]), s[8:]
	}
	return strings.Join(append(groups, s), " ")
}

func runIdentitySafety(ctx context.Context, a *command.Invocation, args []string) error {
	if len(args) == 0 {
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		log, err := id.Store.Log(a.Now())
		if err != nil {
			return err
		}
		return a.Print(newSafetyResult(log, id.Name, true))
	}
	return a.WithPeer(ctx, a.OpenLocal, (*peers.Service).Resolve, args[0], func(ctx context.Context, s *app.Session, peer string) error {
		log, err := s.Endpoint().PinnedLog(ctx, peer)
		if err != nil {
			return apperr.DefaultHint(err, "fetch and pin the peer's keys first: ace lookup %s", peer)
		}
		return a.Print(newSafetyResult(log, args[0], false))
	})
}

func newSafetyResult(log *kel.State, name string, own bool) safetyResult {
	n := safety.Of(log.ACEID(), log.LastHash())
	return safetyResult{
		ACEID: log.ACEID(), Name: name, Own: own, Words: n.Words, Fingerprint: n.Fingerprint,
		KELSeq: log.Seq(), LastEvent: log.LastHash(), ChangedAt: log.LastTS(),
	}
}
