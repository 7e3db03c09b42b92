package app

import (
	"fmt"
	"net/http"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/feature/notify"
	"github.com/ace-toolkit/ace/internal/text/span"
)

// NotifyFindings reports an invalid notify.url, the outcome of the last post, and the lines that
// have not reached a former address. It needs no keys.
func (a *App) NotifyFindings(id *Identity) (list []core.Finding) {
	if err := a.Config().Notify.URL.Check(); err != nil {
		list = append(list, core.Finding{
			Code:          "notify_url",
			Severity:      core.SeverityWarning,
			Message:       fmt.Sprintf("no notices are posted, because notify.url %v", err),
			Advice:        "correct the address",
			AdviceCommand: "config edit",
		})
	}

	state, now := notify.ReadState(id.StorePath()), a.Now()
	if address := a.Config().Notify.URL.Reveal(); address != "" {
		if last := state.Of(address).Outcome; last.Warns(now) || last.At != 0 && last.Reason == "" {
			list = append(list, postFinding(last, now))
		}
	}
	for _, f := range state.Pending(now) {
		list = append(list, core.Finding{
			Code: "notify_url", Severity: core.SeverityWarning,
			Message: fmt.Sprintf("the notice %q has not reached the address that was in notify.url at that time", f.Line),
			Advice:  "ace retries it for a day; check the setting", AdviceCommand: "config get notify.url",
		})
	}
	return list
}

func postFinding(last notify.Outcome, now int64) core.Finding {
	f := core.Finding{Code: "notify_url", Severity: core.SeverityWarning}
	when, retry := span.Relative(min(last.At-now, -5)), "ace is about to try again"
	if last.MustWait(now) {
		retry = "ace tries again " + span.Relative(max(last.RetryAt()-now, 5))
	}
	f.Message = fmt.Sprintf("a notice could not be posted to notify.url %s: %s; %s", when, last.Reason, retry)
	switch {
	case last.Reason == "":
		f.Severity, f.Message = core.SeverityOK, "the last notice was posted to notify.url "+when
	case last.Unconfirmed:
		f.Message = fmt.Sprintf("the notice that was posted to notify.url %s may not have arrived: %s", when, last.Reason)
		f.Advice, f.AdviceCommand = "this warning ends after a day, or with the next notice; if it is missing, check the server, and see what waits for you", "outbox list"
	case last.Status == http.StatusTooManyRequests:
		f.Advice = "the server limits the number of posts, so wait or use another address"
	case last.Refused():
		f.Advice, f.AdviceCommand = "correct the address or its credentials", "config edit"
	default:
		f.Advice, f.AdviceCommand = "check that the server is reachable, or correct the address", "config edit"
	}
	return f
}
