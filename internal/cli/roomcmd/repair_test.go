package roomcmd_test

import (
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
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
	s := newTeam(t)
	recoverAnn := s.recoverable("ann")
	s.form("2", "bob", "cy")
	s.pull("bob", "cy", "ann", "bob", "cy")
	s.says(apperr.ExitNoPeer, "--members-of", recoverAnn()+" room remove team cy --yes")
	s.says(apperr.ExitNotAllowed, "room create NAME --members-of team", "bob room remove team cy --yes")
	s.says(apperr.ExitUsage, "only one of", "bob room create crew --members-of team --invite 2")
	s.says(0, "team/ann is not invited", "bob room create crew --members-of team")
	s.run("cy room accept crew")
	s.pull("bob", "cy")
	s.run("cy send crew hello")
	s.says(0, "hello", "bob room read crew")
}

func TestARestoredMemberIsWarnedOfItsList(t *testing.T) {
	s := newTeam(t)
	s.form("1", "bob")
	backup, passphrase := filepath.Join(s.Dir, "backup"), " --backup-passphrase-file "+s.Write("passphrase", "a-dummy-backup-passphrase")
	s.run("bob identity backup create --include store -o " + backup + passphrase)
	bob := "bob --home " + filepath.Join(s.Dir, "job")
	s.run(bob + " identity backup restore --yes " + backup + passphrase)
	s.says(0, "the list of members of team may be out of date", bob+" send team built")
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
