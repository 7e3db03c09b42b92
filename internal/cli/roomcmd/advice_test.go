package roomcmd_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestWhyOfARoomPointsToItsMembers(t *testing.T) {
	s := newTeam(t)
	s.form("1")
	s.says(apperr.ExitNoPeer, "room show team", "ann why team")
	s.says(apperr.ExitNoPeer, "why team/NAME", "ann why team")
}

func TestStatusIgnoresThePermitsOfAFormerMember(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	s.run("ann room remove team bob --yes")
	s.pull("bob", "ann")
	s.Ahead.Store(33 * clitest.Day)
	if r := s.Try(args("bob status")...); !strings.Contains(r.Out, "descriptor") || strings.Contains(r.Out+r.Err, "permit") {
		t.Errorf("%s%s", r.Out, r.Err)
	}
}

func TestRefusalBeforeANewerPermitIsNoBlock(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	recoverBob := s.recoverable("bob")
	s.form("2", "bob", "cy")
	s.pull("bob", "cy", "ann", "bob", "cy")
	s.Ahead.Store(5) // the new permit gets another date
	bob := recoverBob()
	s.run("cy send team/bob hello")
	s.run(bob + " join --yes --no-wait " + s.run("ann room invite team --no-wait"))
	for range 3 {
		s.pull("ann", bob, "cy")
	}
	s.omits("blocked", "cy why team/bob")
	s.pull(bob)
	s.says(0, "hello", bob+" inbox list --json")
}

func TestRecoveryAndImportSayHowToGetRoomsBack(t *testing.T) {
	s := newTeam(t)
	key, export := filepath.Join(s.Dir, "bob.key"), filepath.Join(s.Dir, "export")
	s.Must("init", "--yes", "--name", "bob", "--relay", "dev", "--next-root-out", key)
	s.form("1", "bob")
	s.run("bob identity export --secret --yes -o " + export)
	for home, line := range map[string]string{
		"imported":  "identity import --relay dev " + export,
		"recovered": "identity recover --dry-run --from-relay dev --next-root " + key,
	} {
		r := s.Try(args("bob --home " + filepath.Join(s.Dir, home) + " " + line)...)
		if said := r.Out + r.Err; r.Status != 0 || strings.Contains(said, "profile install") || !strings.Contains(said, "new link") || !strings.Contains(said, "--members-of") {
			t.Errorf("%s: %s", line, said)
		}
	}
}

func TestDeleteWaitsForAPostThatOnlyARelayHas(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("2", "bob", "cy")
	s.pull("bob", "cy", "ann", "bob", "cy")
	s.run("bob send team handover")
	s.run("bob room leave team --yes")
	s.pull("ann")
	r := s.Try(args("bob room delete team --yes")...)
	_, ids, advised := strings.Cut(r.Err, "outbox abandon ")
	if r.Status == 0 || !advised {
		t.Fatalf("%s%s", r.Out, r.Err)
	}
	s.run("bob outbox abandon --yes " + strings.Fields(ids)[0])
	s.says(0, "deleted team", "bob room delete team --yes")
}

func TestNoRetryIsAdvisedForAPostThatExpiresAfterALeave(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	s.run("bob send team handover")
	s.run("bob room leave team --yes")
	s.Ahead.Store(91 * clitest.Day)
	s.says(0, "you no longer share a room", "bob pull")
}

func TestInviteTakesAMembersName(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	s.says(0, "team/bob: member", "ann room invite team bob")
}

func TestATransferWarnsOfAnUnreachableOwner(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	s.Ahead.Store(40 * clitest.Day)
	if said := s.omits("retries it", "ann room transfer team bob --yes"); !strings.Contains(said, "team/bob cannot be reached") || !strings.Contains(said, "no working contact") {
		t.Error(said)
	}
}

func TestAMemberIsToldThatEverySuccessorHasLeft(t *testing.T) {
	testsize.Long(t)
	s, down := newTeamWithOutage(t)
	for _, name := range []string{"cy", "dee"} {
		s.run(name + " join --yes --no-wait " + s.run("ann room invite team --no-wait"))
		s.pull("ann", name)
	}
	for range 3 {
		s.pull("ann", "bob", "cy", "dee")
	}
	down.Store(true)
	s.run("ann room transfer team bob --yes")
	for _, name := range []string{"ann", "bob", "cy"} {
		s.run(name + " room leave team --yes")
	}
	down.Store(false)
	s.Ahead.Store(clitest.Day)
	s.pull("ann", "bob", "cy", "dee")
	s.says(0, "its owner has left", "dee room show team")
	s.says(apperr.ExitNotAllowed, "room create NAME", "dee send team hello")
}
