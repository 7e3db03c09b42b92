package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apptest"
)

func TestCorrectionDoesNotSendASecondSecretUnasked(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	alice.Restart(`policy = { secrets = "ask" }`)
	npmToken := strings.Replace(githubToken(), "ghp", "npm", 1)
	write(t, agentOf(t, alice), "bob", githubToken()+"\n\n"+npmToken)

	b := signedIn(t, alice, "")
	editor := b.open("/").expect(http.StatusOK, "a GitHub token in line 1", "an npm token in line 3").follow("Correct")
	asked := editor.press("Approve with this text", "text", npmToken)
	asked.expect(http.StatusConflict, "an npm token in line 1").lacks("GitHub")
	b.open("/").expect(http.StatusOK, "1 to decide")

	asked.decide("Yes", "Approved")
	b.settle()
	bob.Receive()
	bob.ExpectInbox(npmToken)
}

func TestApprovalFailsIfThePeerWroteAfterThePageWasLoaded(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	alice.Restart(holdAgents)
	write(t, agentOf(t, alice), "bob", "I will migrate today")
	b := signedIn(t, alice, "")
	stale := b.open("/").lacks("Since then")

	write(t, bob.Session, alice.ACEID(), "Do not migrate")
	alice.Receive()
	stale.press("Approve").expect(http.StatusConflict, "Nothing was decided")
	b.open("/").expect(http.StatusOK, "1 newer message", "Do not migrate").decide("Approve", "Approved")
}
