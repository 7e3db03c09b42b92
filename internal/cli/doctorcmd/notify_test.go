package doctorcmd_test

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestBadNotifyURLIsReportedAndDoesNotStopMail(t *testing.T) {
	t.Parallel()
	p := clitest.NewPair(t)
	p.Says(apperr.ExitUsage, "must be an http", "config", "set", "notify.url", "ntfy/topic")
	p.Send("hello")

	for _, value := range []string{`false`, `["https://ntfy.example/topic"]`, `{host = "ntfy"}`, `"ntfy/topic"`} {
		p.Env["ACE_CONFIG"] = p.Write("notify.toml", "notify.url = "+value)
		p.Must("--as", "bob", "pull")
		p.Says(apperr.ExitOK, "hello", "--as", "bob", "inbox", "list")
		p.Says(apperr.ExitOK, "no notices are posted", "--as", "bob", "status")
	}
	p.Says(apperr.ExitLocal, "notices are posted", "--as", "bob", "doctor")
}
