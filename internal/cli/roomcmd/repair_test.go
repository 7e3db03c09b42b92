package roomcmd_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (s team) pull(names ...string) {
	for _, name := range names {
		s.run(name + " pull")
	}
}

// recoverable creates an identity. The result recovers it in an empty home, and returns the start
// of a command line for it there.
func (s team) recoverable(name string) (recoverIt func() string) {
	key := filepath.Join(s.Dir, name+".key")
	s.Must("init", "--yes", "--name", name, "--relay", "dev", "--next-root-out", key)
	return func() string {
		who := name + " --home " + filepath.Join(s.Dir, name+"-again")
		s.run(who + " identity recover --yes --from-relay dev --next-root " + key + " --new-next-root-out " + key + "2")
		return who
	}
}

// backup is like recoverable for a backup of an existing identity with its store.
func (s team) backup(name string) (restore func() string) {
	file := filepath.Join(s.Dir, "backup") + " --backup-passphrase-file " + s.Write("passphrase", "a-dummy-backup-passphrase")
	s.run(name + " identity backup create --include store -o " + file)
	return func() string {
		who := name + " --home " + filepath.Join(s.Dir, name+"-again")
		s.run(who + " identity backup restore --yes " + file)
		return who
	}
}

func TestAnOwnerWhoseBackupHasNoOtherMember(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	const warning = "they are missing from its members"
	for name, repair := range map[string]func(s team, ann string){
		"new link": func(s team, ann string) {
			s.run("bob join --yes --no-wait " + s.run(ann+" room invite team --people 2 --no-wait"))
			s.pull(ann, "bob", ann)
		},
		"post": func(s team, ann string) {
			s.run("bob send team hello")
			for range 6 { // bob first repeats the post, and then renews the contact that ann's backup lacks
				s.Ahead.Add(45)
				s.pull(ann, "bob")
			}
			s.pull(ann)
			if out := s.atTerminal(ann + " room read team"); strings.Contains(out, warning) {
				s.T.Errorf("the warning stays after the repair: %s", out)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTeam(t)
			s.form("1")
			restore := s.backup("ann")
			s.run("bob join --yes --no-wait " + s.run("ann room invite team --no-wait"))
			s.pull("ann", "bob", "ann")
			s.Ahead.Add(10)
			ann := restore()
			s.run(ann + " publish")
			s.says(0, warning, ann+" pull")
			if out := s.atTerminal(ann + " room read team"); !strings.Contains(out, warning) {
				t.Errorf("the timeline lacks the warning: %s", out)
			}
			repair(s, ann)
			s.run(ann + " send team again")
			s.says(0, "again", "bob room read team")
		})
	}
}

func TestAMemberWhoHasLostItsDataGetsANewLink(t *testing.T) {
	s := newTeam(t)
	recoverBob := s.recoverable("bob")
	s.form("1", "bob")
	bob := recoverBob()
	s.says(apperr.ExitNoPeer, "ask the room's owner for a new link", bob+" room show team")
	s.Try(args("ann lookup team/bob")...)
	s.says(0, "give it a new link: ace --as ann room invite team", "ann why team/bob")
	s.run(bob + " join --yes --no-wait " + s.run("ann room invite team --no-wait"))
	s.pull("ann", bob, "ann")
	s.run("ann send team welcome")
	s.says(0, "welcome", bob+" room read team")
}

func TestAMemberCarriesARoomOnWithoutItsOwner(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	recoverAnn := s.recoverable("ann")
	s.form("2", "bob", "cy")
	s.pull("bob", "cy", "ann", "bob", "cy")
	s.says(apperr.ExitNoPeer, "--members-of", recoverAnn()+" room remove team cy --yes")
	s.says(apperr.ExitNotAllowed, "room create NAME --members-of team", "bob room remove team cy --yes")
	s.says(apperr.ExitUsage, "only one of", "bob room create crew --members-of team --invite 2")
	s.says(0, "team/ann is not invited", "bob room create crew --members-of team")
	s.says(apperr.ExitNotAllowed, "you have moved the members: ace --as bob send crew TEXT", "bob room remove team cy --yes")
	s.says(apperr.ExitNotAllowed, "who has accepted", "bob send crew early")
	s.run("cy room accept crew")
	s.pull("bob", "cy")
	s.run("cy send crew hello")
	s.says(0, "hello", "bob room read crew")
}

func TestARestoredMemberIsWarnedOfItsList(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	s.says(0, "the list of members of team may be out of date", s.backup("bob")()+" send team built")
}

func TestARestoredOwnerIsWarnedBeforeARemoval(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	s.says(apperr.ExitDeclined, "since your backup was restored", s.backup("ann")()+" room remove team bob")
}

func TestAMemberThatTheOthersHaveLostIsWarned(t *testing.T) {
	testsize.Long(t)
	s := newTeam(t)
	s.form("1")
	restore := s.backup("ann")
	s.run("cy join --yes --no-wait " + s.run("ann room invite team --no-wait"))
	s.pull("ann", "cy", "ann")
	s.Ahead.Store(60)
	ann := restore()
	s.run("bob join --yes --no-wait " + s.run(ann+" room invite team --no-wait"))
	s.pull(ann, "bob", ann)
	s.run(ann + " room transfer team bob --yes")
	s.run("cy send team hello")
	for range 3 {
		s.Ahead.Add(clitest.Day)
		s.pull(ann, "cy")
	}
	s.says(0, "team/ann rejected one of your posts", "cy send team again")
}

func TestDeletingARoom(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	s.run("bob send team goodbye")
	s.says(apperr.ExitNotAllowed, "room leave team", "bob room delete team --yes")
	s.run("bob room leave team --yes")
	s.says(apperr.ExitDeclined, "Delete team", "bob room delete team")
	s.says(0, "team/bob has left.", "ann pull")
	s.says(0, "deleted team, with 1 post", "bob room delete team --yes")
	s.says(0, "You have no rooms", "bob room list")
	s.run("bob room create team")
}
