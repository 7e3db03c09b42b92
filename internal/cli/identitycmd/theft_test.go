package identitycmd

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// theft has three machines. Ann and Bob are closed contacts, and Ann has renewed her key once.
type theft struct {
	stolen, fresh, bob *clitest.Stage
	annID, bobID       string
}

func newTheft(t *testing.T) *theft {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)

	s := clitest.NewStage(t)
	s.Relay()
	x := &theft{stolen: s, fresh: otherMachine(s), bob: otherMachine(s)}
	x.annID = s.Must("init", "--yes", "--relay", "dev", "--jq", ".ace_id")
	x.bobID = x.bob.Must("init", "--yes", "--relay", "dev", "--jq", ".ace_id")
	s.Must("identity", "delegate")
	x.inviteBob(s)
	return x
}

func (x *theft) inviteBob(ann *clitest.Stage) {
	file := filepath.Join(ann.Dir, "invitation")
	ann.Must("contact", "invite", x.bobID, "-o", file)
	x.bob.Must("contact", "import", file, "--connect")
	ann.Must("pull")
	x.bob.Must("pull")
}

func (x *theft) restoreBackup() {
	file := filepath.Join(x.stolen.Dir, "backup")
	phrase := x.stolen.Write("phrase", "a long passphrase")
	x.stolen.Must("identity", "backup", "create", "-o", file, "--include", "store", "--backup-passphrase-file", phrase)
	x.fresh.Must("identity", "backup", "restore", file, "--yes", "--backup-passphrase-file", phrase)
}

// moveAndRenew has Bob follow the thief to another relay and to keys that Ann cannot see.
func (x *theft) moveAndRenew() {
	var ready struct{ URL string }
	clitest.Must(x.stolen.T, json.Unmarshal([]byte(clitest.NewStage(x.stolen.T).Relay()), &ready))
	x.stolen.Must("identity", "move", ready.URL, "--yes")
	x.bob.Must("pull")
	x.stolen.Must("identity", "delegate")
	x.stolen.Must("identity", "delegate")
	x.bob.Must("lookup", x.annID)
	x.bob.Must("pull")
}

// wantOnlyTheOwner checks that Ann and Bob exchange messages, and that the thief's is dropped.
func (x *theft) wantOnlyTheOwner() {
	t := x.bob.T
	t.Helper()
	x.stolen.Says(apperr.ExitOK, `"state":"relayed"`, "send", x.bobID, "from the thief", "--json")
	x.fresh.Must("pull")
	x.fresh.Must("send", x.bobID, "from the owner")
	x.bob.Must("pull")
	if inbox := x.bob.Must("inbox", "list", "--jq", ".[].untrusted.body.message"); inbox != "from the owner" {
		t.Errorf("Bob has %q", inbox)
	}

	x.bob.Must("send", x.annID, "welcome back")
	x.fresh.Must("pull")
	x.fresh.Says(apperr.ExitOK, "welcome back", "inbox", "list")
}

func TestRecoveryPassesARenewal(t *testing.T) {
	x := newTheft(t)
	x.restoreBackup()
	result := x.fresh.Must(recovering(x.stolen, "--jq", "[.extra_keys, .events[-1].seq, .not_told]")...)
	if result != "[1,3,null]" {
		t.Errorf("extra keys, last seq and untold contacts: %s", result)
	}

	x.bob.Must("pull")
	x.wantOnlyTheOwner()
}

func TestRecoveryNamesUntoldContacts(t *testing.T) {
	x := newTheft(t)
	if untold := x.stolen.Must(recovering(x.stolen, "--no-publish", "--jq", ".not_told[].ace_id")...); untold != x.bobID {
		t.Errorf("not told: %q, want Bob", untold)
	}
}

func TestRecoveryAdviceWorksForClosedContacts(t *testing.T) {
	x := newTheft(t)
	x.moveAndRenew()
	advice := x.fresh.Must(recovering(x.stolen, "--from-relay", "dev")...)
	for _, want := range []string{"none of your contacts", "lookup --from FILE", "contact invite PEER -o FILE"} {
		if !strings.Contains(advice, want) {
			t.Errorf("the advice lacks %q:\n%s", want, advice)
		}
	}

	file := filepath.Join(x.fresh.Dir, "keys.json")
	x.fresh.Must("identity", "export", "--public", "--descriptor", "-o", file)
	x.bob.Says(apperr.ExitOK, `"recovered"`, "lookup", "--from", file, "--json")
	x.inviteBob(x.fresh)
	x.wantOnlyTheOwner()
}

func TestContactFollowsARecoveryAfterTheThiefHasMoved(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"notice", "lookup"} {
		t.Run(way, func(t *testing.T) {
			x := newTheft(t)
			x.restoreBackup()
			x.moveAndRenew()
			x.fresh.Must(recovering(x.stolen)...)

			if way == "lookup" {
				x.bob.Says(apperr.ExitOK, `"recovered"`, "lookup", x.annID, "--json")
			}
			x.bob.Must("pull")
			x.wantOnlyTheOwner()
		})
	}
}
