package peers_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestAnAgentIsToldThatOnlyTheOwnerNamesAMemberPastARule(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	team := apptest.Team(t, "ann", "bob")
	ann, bob := team[0], team[1]
	made, err := ann.Endpoint().CreateLink(t.Context(), core.LinkOptions{})
	apptest.Must(t, err)
	bob.Configure(`policy.rules = [{ peer = "team", do = "deny" }]`) // saved after the session began
	bob.ServeAgent()

	_, err = peers.Of(bob.Session).Join(t.Context(), peers.JoinRequest{Link: made.Link, PairingNames: core.PairingNames{Petname: "ann"}})
	if !errors.Is(err, delivery.ErrChangesPolicy) {
		t.Fatalf("the join got %v", err)
	}
	if hint := apperr.NewReport(err, "join").Hint; !strings.HasPrefix(hint, "ask the owner") {
		t.Errorf("the hint is %q", hint)
	}
}
