package identitycmd

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

func newCardDiffCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "diff",
		Short: "Compare your settings with the published card",
		Long: `Compare the card and descriptor at your relay with what ace publish would
publish now. Timestamps, prekeys and signatures always differ and are not
compared. The command changes nothing.`,
	}
	return a.Leaf(c, 0, 0, []any{cardDiffResult{}}, func(ctx context.Context, _ []string) error { return runCardDiff(ctx, a) })
}

// cardDiffResult lists the members that differ. DescriptorExpiresAt is null if the
// relay serves no descriptor.
type cardDiffResult struct {
	Relay               string            `json:"relay"`
	DescriptorExpiresAt *int64            `json:"descriptor_expires_at"`
	Changes             []view.CardDiffed `json:"changes"`
}

func (r cardDiffResult) Render(p *view.Page) {
	if len(r.Changes) == 0 {
		sentence(p, "no differences: the card at %s is up to date", r.Relay)
		return
	}
	p.Head("MEMBER", "PUBLISHED", "LOCAL")
	for _, c := range r.Changes {
		p.Row(termtext.Line(c.Member), memberText(c.Published), memberText(c.Now))
	}
}

// memberText formats strings and lists of strings as text, and other values as JSON.
func memberText(raw json.RawMessage) string {
	var text string
	var list []string
	switch {
	case string(raw) == "null":
		return "-"
	case json.Unmarshal(raw, &text) == nil:
		return termtext.Line(text)
	case json.Unmarshal(raw, &list) == nil:
		return termtext.Line(strings.Join(list, " "))
	}
	return string(termtext.JSON(raw))
}

func runCardDiff(ctx context.Context, a *command.Invocation) error {
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if s.Relay() == "" {
		return a.ErrNoRelay(s.Identity())
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	now, err := s.DraftToPublish(ctx)
	if err != nil {
		return err
	}
	served, expires, err := s.Endpoint().Served(ctx)
	if err != nil {
		return err
	}
	changes, err := view.CompareDrafts(served, now)
	if err != nil {
		return err
	}
	return a.Print(cardDiffResult{Relay: s.Relay(), DescriptorExpiresAt: view.TimeOrNull(expires), Changes: changes})
}
