package inspectcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NewExplainCmd returns ace explain.
func NewExplainCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "explain [CODE]",
		Short: "Explain an error code",
		Long: `Explain an error code from ace, a peer or a relay, and suggest what to do.
Without CODE, list all codes.`,
		Example:           "  ace explain not_permitted",
		ValidArgsFunction: a.Complete(1, command.CodeValues),
	}
	return a.Leaf(c, 0, 1, []any{explainResult{}, explainList{}}, func(_ context.Context, args []string) error { return runExplain(a, args) })
}

// codes returns every code that ace explains.
func codes() []string {
	var all []string
	for _, e := range apperr.Explanations() {
		all = append(all, e.Code)
	}
	return all
}

// explainResult is what is known about a code.
type explainResult struct {
	apperr.Explanation
	Category  string `json:"category"`
	Retryable bool   `json:"retryable"`
	Exit      int    `json:"exit"`
}

func (r explainResult) Render(p *view.Page) {
	p.Row("code", r.Code)
	p.Row("category", r.Category)
	p.Row("exit status", fmt.Sprint(r.Exit))
	p.Row("meaning", r.Meaning)
	p.Row("what to do", r.Do)
}

type explainList []explainResult

func (r explainList) Render(p *view.Page) {
	p.Head("CODE", "EXIT", "MEANING")
	for _, e := range r {
		p.Row(e.Code, fmt.Sprint(e.Exit), e.Meaning)
	}
}

func runExplain(a *command.Invocation, args []string) error {
	if len(args) == 0 {
		result := explainList{}
		for _, e := range apperr.Explanations() {
			result = append(result, explain(e))
		}
		return a.Print(result)
	}
	e, ok := apperr.ExplanationOf(userinput.Code(args[0]))
	if !ok {
		err := apperr.Usagef("unknown error code %q", args[0])
		if near := config.Nearest(userinput.Code(args[0]), codes()); near != "" {
			return apperr.SetHint(err, "did you mean %s?", near)
		}
		return apperr.SetHint(err, "list the codes: ace explain")
	}
	return a.Print(explain(e))
}

// codeOfReason maps a local reason to its error code. It returns any other code
// unchanged.
func codeOfReason(reason string) fault.Code {
	switch reason {
	case apperr.ReasonDeniedByPolicy, delivery.ReasonDenied, delivery.ReasonApprovalExpired, delivery.ReasonWithdrawn, delivery.ReasonBlocked, delivery.ReasonNoPermit:
		return fault.NotPermitted
	case delivery.ReasonRevoked, delivery.ReasonRevokedByPeer, delivery.ReasonArrivedLate:
		return fault.Expired
	case delivery.ReasonNoIdentity:
		return fault.IdentityUnavailable
	case delivery.ReasonClock:
		return fault.RelayRejected
	case delivery.ReasonRelayFull:
		return fault.RelayUnavailable
	}
	return fault.Code(reason)
}

// explain adds the category and exit status of a code. A relay's own codes get the
// status of relay_rejected or of a transient failure.
func explain(e apperr.Explanation) explainResult {
	r := explainResult{Explanation: e}
	switch e.Code {
	case apperr.CodeInternal:
		r.Category, r.Exit, r.Retryable = string(fault.Local), apperr.ExitBug, true
	case apperr.CodeDeadline, apperr.CodeInterrupted, apperr.CodeDeclined, apperr.CodeEmpty, apperr.CodeUnwell, apperr.HandlerFailed, apperr.ServiceFailed:
		status := map[string]int{
			apperr.CodeDeadline: apperr.ExitDeadline, apperr.CodeInterrupted: apperr.ExitInterrupted, apperr.CodeDeclined: apperr.ExitDeclined, apperr.CodeEmpty: apperr.ExitEmpty,
			apperr.CodeUnwell: apperr.ExitLocal, apperr.HandlerFailed: apperr.ExitLocal, apperr.ServiceFailed: apperr.ExitLocal,
		}[e.Code]
		report := apperr.NewReport(&apperr.StatusError{Status: status, Code: e.Code, Err: fmt.Errorf("%s", e.Code)}, "")
		r.Category, r.Exit, r.Retryable = report.Category, status, report.Retryable
	case string(relayapi.InternalError), string(relayapi.RateLimited), string(relayapi.RecipientInboxFull):
		r.Category, r.Exit, r.Retryable = string(fault.Transient), apperr.ExitOf(fault.Code(e.Code)), true
		if r.Exit < apperr.ExitTransient {
			r.Exit = apperr.ExitTransient
		}
	default:
		code := codeOfReason(e.Code)
		r.Category, r.Retryable, r.Exit = string(code.Category()), code.Retryable(), apperr.ExitOf(code)
	}
	return r
}
