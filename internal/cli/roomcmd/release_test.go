package roomcmd_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// mixed is a team in which one person runs an earlier release.
type mixed struct {
	team
	release, old string // the program, and who runs it
}

// as runs a command in the home of a person.
func (s mixed) as(name, line string) string {
	s.T.Helper()
	args := append([]string{"--home", filepath.Join(s.Dir, name), "--as", name}, strings.Fields(line)...)
	if name != s.old {
		return s.Must(args...)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(s.T.Context(), s.release, args...)
	cmd.Env, cmd.Stderr = []string{"HOME=" + s.Dir, "XDG_RUNTIME_DIR=" + s.Dir, "ACE_ALLOW_LOOPBACK=1"}, &stderr
	out, err := cmd.Output()
	if err != nil {
		s.T.Fatalf("%s: ace %s: %v\n%s", name, line, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func (s mixed) settle(names ...string) {
	for _, name := range slices.Repeat(names, 3) {
		s.as(name, "pull")
	}
}

// converse has each member post, and checks that all have every post and the same owner and members.
func (s mixed) converse(topic, owner string, names ...string) {
	s.T.Helper()
	for _, name := range names {
		s.as(name, "send team "+topic+"-of-"+name)
	}
	for _, name := range names {
		read := s.as(name, "room read team")
		for _, author := range names {
			if !strings.Contains(read, topic+"-of-"+author) {
				s.T.Errorf("%s lacks the %s of %s:\n%s", name, topic, author, read)
			}
		}
		got := strings.Fields(s.as(name, "room list --jq .[0]|.owner_name,.members"))
		if want := []string{"team/" + owner, strconv.Itoa(len(names))}; !slices.Equal(got, want) {
			s.T.Errorf("after the %s, %s has the owner and the number of members %q, want %q", topic, name, got, want)
		}
	}
}

// TestARoomWithTheRelease needs the program of a release in ACE_TEST_ROOM_RELEASE.
func TestARoomWithTheRelease(t *testing.T) {
	release := os.Getenv("ACE_TEST_ROOM_RELEASE")
	if release == "" {
		t.Skip("set ACE_TEST_ROOM_RELEASE to the program of d338760 or b1182884, or run .ci/run mixed in a checkout with its history")
	}
	for role, old := range map[string]string{"owner": "ann", "member": "bob"} {
		t.Run(role, func(t *testing.T) {
			s := mixed{newTeam(t), release, old}
			link := s.as("ann", "room create team --yes --no-wait --invite 3 --relay http://"+s.host)
			for _, name := range []string{"bob", "cat", "dee"} {
				s.as(name, "join --yes --no-wait "+link)
				s.as("ann", "pull")
			}
			s.settle("bob", "cat", "dee", "ann")
			s.converse("greeting", "ann", "ann", "bob", "cat", "dee")

			s.as("ann", "room remove team dee --yes")
			s.as("ann", "room transfer team cat --yes")
			s.settle("cat", "bob", "dee", "ann")
			s.converse("news", "cat", "ann", "bob", "cat")

			s.as(old, "room leave team --yes")
			others := slices.DeleteFunc([]string{"ann", "bob", "cat"}, func(name string) bool { return name == old })
			s.settle(others...)
			s.converse("farewell", "cat", others...)
			if read := s.as("dee", "room read team") + s.as(old, "room read team"); strings.Contains(read, "farewell") {
				t.Errorf("a former member has a later post:\n%s", read)
			}
		})
	}
}
