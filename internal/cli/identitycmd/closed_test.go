package identitycmd

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// An identity that moves to a new machine is open only if its owner set that and has not
// closed it since.
func TestClosedStaysClosedOnANewMachine(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	link, closeCard := []string{"pair", "bob", "--no-wait"}, []string{"card", "set", "--yes", "--contact", "closed"}
	for _, c := range []struct {
		name, way, setting string
		then               []string // runs after the export or backup
		want               string
		says               bool // the command explains how to open the identity
	}{
		{"recover during a link", "recover", "closed", link, "closed", true},
		{"import during a link", "import", "closed", link, "closed", true},
		{"import of a closed card", "import", "closed", nil, "closed", false},
		{"restore during a link", "restore", "closed", link, "closed", false},
		{"restore after closing", "restore", "open", closeCard, "closed", true},
		{"restore of an open identity", "restore", "open", nil, "open", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := clitest.NewStage(t)
			s.Relay()
			next, file, pass := filepath.Join(s.Dir, "next"), filepath.Join(s.Dir, "saved"), s.Write("pass", "a long passphrase")
			id := s.Must("init", "--yes", "--relay", "dev", "--contact", c.setting, "--next-root-out", next, "--jq", ".ace_id")
			args := []string{"identity", "recover", "--yes", "--next-root", next, "--from-relay", "dev"}
			switch c.way {
			case "import":
				s.Must("identity", "export", "--secret", "--yes", "-o", file)
				args = []string{"identity", "import", file, "--relay", "dev"}
			case "restore":
				s.Must("identity", "backup", "create", "-o", file, "--backup-passphrase-file", pass)
				args = []string{"identity", "backup", "restore", file, "--backup-passphrase-file", pass}
			}
			if c.then != nil {
				s.Must(c.then...)
			}
			other := otherMachine(s)
			r := other.Try(args...)
			if r.Status != 0 || strings.Contains(r.Out+r.Err, "card set --contact open") != c.says {
				t.Fatalf("%+v", r)
			}
			other.Must("publish")
			if got := other.Must("identity", "show", "--jq", ".contact"); got != c.want {
				t.Errorf("the setting is %s, want %s", got, c.want)
			}
			stranger := otherMachine(s)
			stranger.Must("init", "--yes", "--relay", "dev")
			stranger.Says(0, `"contact":"`+c.want+`"`, "lookup", id, "--json")
		})
	}
}
