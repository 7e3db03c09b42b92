package messagecmd

import (
	"os"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAskSaysHowToGoOn(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	env := []string{"ACE_CONFIG=" + p.Write("ask.toml", `policy.secrets = "ask"`), "ACE_SENDER=agent", "ACE_HOME=" + p.Path(".local/share/ace")}
	question := []string{"ace", "--as", "alice", "ask", p.Bob, "ghp_" + "Zq8rT2vLx9Km4Nw7Pb1Yc6Hd3Fg5Js0AeUiO", "--request-id", "k", "--timeout"}
	interrupted := p.Launch(env, append(question, "0")...)
	interrupted.EventuallyLogs("it names the secret", func() bool { return strings.Contains(interrupted.Log.String(), "there is a GitHub token") })
	interrupted.Signal(os.Interrupt)
	interrupted.Ends(apperr.ExitInterrupted)
	late := p.Launch(append(env, "RECEIVER=alice"), append(question, "3s")...)
	late.Ends(apperr.ExitDeadline)
	id := p.Must("--as", "alice", "outbox", "list", "--jq", ".[0].message_id")
	for want, log := range map[string]string{"interrupted": interrupted.Log.String(), "no answer within 3s": late.Log.String()} {
		if !strings.Contains(log, want) || !strings.Contains(log, "wait answer "+id) || strings.Contains(log, "pending_approval") || strings.Contains(log, "--home") {
			t.Errorf("%s: %s", want, log)
		}
	}
	if r := p.Try("--as", "alice", "ask", p.Bob, "other", "--request-id", "k"); !strings.Contains(r.Err, "a new request ID") {
		t.Errorf("a reused request ID: %+v", r)
	}
}

func TestOnlyALoopOfOwnAgentsIsReported(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		round []string // of "AUTHOR ask RECIPIENT", and of "AUTHOR reply" to the latest message
		loop  bool
	}{
		"a series":            {[]string{"a ask b", "b reply"}, false},
		"unanswered":          {[]string{"a ask b"}, false},
		"passed on":           {[]string{"a ask b", "b ask c", "c reply"}, false},
		"questions both ways": {[]string{"a ask b", "b ask a"}, true},
		"long threads":        {[]string{"a ask b", "b reply", "a reply", "b reply"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := clitest.BesideRelay(t)
			for _, agent := range []string{"a", "b", "c"} {
				s.Try("wait", "news", "--agent", agent, "--timeout", "1s") // makes the name known
			}
			var latest string
			for range 12 {
				for _, step := range c.round {
					words := strings.Fields(step)
					args := []string{"reply", latest, "text"}
					if words[1] == "ask" {
						args = []string{"send", "+" + words[2], "text", "--thread", threadid.NewQuestion(words[2])}
					}
					s.Env["ACE_AGENT"] = words[0]
					latest = s.Must(append(args, "--jq", ".message_id")...)
				}
			}
			if r := s.Try("status"); strings.Contains(r.Out+r.Err, "possible loop") != c.loop {
				t.Errorf("%+v", r)
			}
		})
	}
}

func TestWaitingSendFetchesANewPermitWithoutAWarning(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	bob := s.Befriend()
	s.Must("--as", "bob", "identity", "delegate")

	r := s.Try("send", bob, "hi", "--wait=relayed")
	if r.Status != apperr.ExitOK || r.Err != "" {
		t.Errorf("%+v", r)
	}
}
