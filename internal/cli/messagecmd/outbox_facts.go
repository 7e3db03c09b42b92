package messagecmd

import (
	"cmp"
	"context"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// holdExcerptLength is how many characters of another message are shown with a held one.
const holdExcerptLength = 200

// holdDetail is the part of ace outbox show for a message that the owner has not decided.
type holdDetail struct {
	// Answers is the received message that this one answers.
	Answers         *view.MessageResult `json:"answers,omitempty"`
	AnsweredBy      string              `json:"answered_by,omitempty"` // the ID of another answer
	NewerMessages   int                 `json:"newer_messages,omitempty"`
	ApprovalOverdue bool                `json:"approval_overdue,omitempty"`
	Secrets         []string            `json:"secrets,omitempty"`

	facts send.HoldFacts
}

func newHoldDetail(facts send.HoldFacts) holdDetail {
	detail := holdDetail{
		NewerMessages:   facts.NewerCount,
		ApprovalOverdue: facts.Overdue,
		Secrets:         facts.Secrets,
		facts:           facts,
	}
	if facts.Question != nil && !facts.Question.Outgoing {
		detail.Answers = new(view.NewMessageResult(facts.Question.Received()))
	}
	if facts.Answer != nil {
		detail.AnsweredBy = facts.Answer.MessageID
	}
	return detail
}

func (d holdDetail) renderFacts(p *view.Page) {
	if d.Answers != nil {
		p.Row("answers", d.Answers.MessageID)
		p.Row("the peer wrote", termtext.Line(d.facts.Question.Text()))
	}

	for _, warning := range d.facts.Warnings() {
		p.Row("warning", warning)
	}
	if d.facts.Answer != nil {
		p.Row("answered by", holdExcerpt(*d.facts.Answer))
	}
	for _, newer := range d.facts.Newer {
		p.Row("since then", holdExcerpt(newer))
	}
}

// confirmFacts shows what speaks against approving a message, if anything does, and asks on a
// terminal. Only a person gets the texts of other messages, so that they stay out of logs.
func confirmFacts(ctx context.Context, a *command.Invocation, out core.Outgoing, facts send.HoldFacts) error {
	lines := facts.Warnings()
	if len(facts.Secrets) > 0 {
		verb := "contains "
		if out.Secret != "" {
			verb = "was held for "
		}
		lines = append(lines, "this message "+verb+send.ListSecrets(facts.Secrets))
	}
	if len(lines) == 0 || facts.LifetimeEnded { // the approval reports an ended lifetime
		return nil
	}

	id := cmp.Or(out.PostID, out.MessageID)[:view.MessageIDShown]
	if !a.Interactive() || a.Flags.Yes {
		a.Say("%s: %s", id, strings.Join(lines, "; "))
		return nil
	}

	if facts.Answer != nil {
		a.Say("answered by %s", holdExcerpt(*facts.Answer))
	}
	for _, newer := range facts.Newer {
		a.Say("since then, %s", holdExcerpt(newer))
	}
	return a.Confirm(ctx, id+": "+strings.Join(lines, "; ")+". Approve it?")
}

// holdExcerpt returns the author and the start of a message, safe for a terminal.
func holdExcerpt(m mailbox.Message) string {
	text := []rune(m.Text())
	if len(text) > holdExcerptLength {
		text = append(text[:holdExcerptLength], '…')
	}
	return termtext.Line(m.AuthorName() + ": " + string(text))
}
