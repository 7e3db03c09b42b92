package app

import (
	"fmt"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/span"
)

// tokenNoticeSeconds is how long before and after its expiry a token is reported. A short-lived
// token is reported for a quarter of its lifetime instead.
const tokenNoticeSeconds = 7 * 86400

// tokenFindings reports the tokens that expire soon or have just expired, because only their
// agents see the refusal. They are notices, because the owner may intend the expiry.
func tokenFindings(id *Identity, now int64) (list []core.Finding) {
	tokens, _ := id.Tokens().List() // the commands and servers that use the file report its errors
	for _, t := range tokens {
		left := t.ExpiresAt - now
		if max(left, -left) > min(tokenNoticeSeconds, (t.ExpiresAt-t.CreatedAt)/4) {
			continue
		}
		verb := "expires"
		if t.Expired(now) {
			verb = "expired"
		}
		list = append(list, core.Finding{
			Code: "token", Severity: core.SeverityNotice, Message: fmt.Sprintf("the token %s %s %s", t.Name, verb, span.Relative(left)),
			Advice: "revoke it, and create it again if a program still needs it", AdviceCommand: "token revoke " + view.ShellQuote(t.Name),
		})
	}
	return list
}
