package mailboxcmd_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestFromSelectsAnOwnAgent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.BesideRelay(t)
	ids := map[string]string{}
	for _, name := range []string{"web", "api", "db"} {
		s.Env["ACE_AGENT"] = name
		ids[name] = s.Must("send", "+web", "by "+name, "--jq", ".message_id")
	}
	delete(s.Env, "ACE_AGENT")
	s.Says(apperr.ExitOK, "by db", "wait", "message", "--from", "+db")
	for _, command := range []string{"read ID", "ack ID", "unack ID", "reply ID thanks", "archive ID", "trash delete ID --yes"} {
		with := func(from string) []string {
			return strings.Fields(strings.Replace(command, "ID", ids["api"]+" --from "+from, 1))
		}
		if r := s.Try(with("+db")...); !strings.Contains(r.Err, "invalid_argument") {
			t.Errorf("%s takes the message of another agent: %+v", command, r)
		}
		s.Must(with("+API")...)
	}
	if got := s.Must("ack", "--all", "--from", "+db", "--jq", ".marked"); got != "1" {
		t.Errorf("marked %s messages of +db", got)
	}
	if got := s.Must("inbox", "list", "--in", "all", "--unhandled", "--from", "+web", "--jq", ".[].message_id"); got != ids["web"] {
		t.Errorf("the unhandled messages of +web are %q", got)
	}
}
