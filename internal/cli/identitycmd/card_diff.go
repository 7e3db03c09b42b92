package identitycmd

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

func newCardDiffCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "diff",
		Short: "Compare what the relay serves with what would be published now",
		Long: `Compare the card and the descriptor that the relay serves with what would be
published now. The relay's are verified as others do. Nothing is published; times,
prekey and signatures differ each time and are not compared.`,
	}
	return a.Leaf(c, 0, 0, []any{cardDiffResult{}}, func(ctx context.Context, _ []string) error { return runCardDiff(ctx, a) })
}

// cardDiffResult lists the members that differ. DescriptorExpiresAt is that of the
// one served, null without one.
type cardDiffResult struct {
	Relay               string            `json:"relay"`
	DescriptorExpiresAt *int64            `json:"descriptor_expires_at"`
	Changes             []view.CardDiffed `json:"changes"`
}

func (r cardDiffResult) Render(p *view.Page) {
	if len(r.Changes) == 0 {
		p.Line("%s serves what would be published now", r.Relay)
		return
	}
	p.Head("MEMBER", "AT THE RELAY", "NOW")
	for _, c := range r.Changes {
		p.Row(termtext.Line(c.Member), memberText(c.Published), memberText(c.Now))
	}
}

// memberText writes a member for people: texts and lists of them as they are, all
// else as JSON.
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
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	now, err := s.Endpoint().Draft()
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
