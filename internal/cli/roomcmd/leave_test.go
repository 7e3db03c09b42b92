package roomcmd_test

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// serve runs a relay at the team's host until stop is called.
func (s team) serve() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	o := s.IO("")
	o.Out, o.Err = io.Discard, io.Discard
	var running sync.WaitGroup
	running.Go(func() {
		cli.Run(ctx, []string{"relay", "serve", "--dev", "--data", filepath.Join(s.Dir, "relay"), "--listen", s.host}, o)
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	s.T.Cleanup(stop)
	clitest.Eventually(s.T, "the relay listens", func() bool {
		conn, err := net.Dial("tcp", s.host)
		return err == nil && conn.Close() == nil
	})
	return stop
}

func TestChangesOfMembersWhileTheRelayIsDown(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := team{clitest.NewStage(t), clitest.FreeAddress(t)}
	s.Env["ACE_ALLOW_LOOPBACK"] = "1"
	stop := s.serve()
	link := s.run("ann room create team --yes --no-wait --invite 2 --relay http://" + s.host)
	for _, name := range []string{"bob", "cy"} {
		s.run(name + " join --yes --no-wait " + link)
		s.run("ann pull")
		s.run(name + " pull")
	}
	stop()
	s.says(0, "your leave has not reached team/ann", "bob room leave team --yes")
	s.says(0, "your leave has not reached team/ann", "bob outbox retry --all")
	s.says(0, "the change of members has not reached team/bob, team/cy", "ann room remove team cy --yes")
	s.serve()
	for _, name := range []string{"bob", "ann"} {
		if r := s.Try(args(name + " outbox retry --all")...); r.Status != 0 || strings.Contains(r.Err, "not relayed") {
			t.Errorf("%s: %+v", name, r)
		}
	}
	if shown := s.run("ann room show team"); strings.Contains(shown, "team/bob") {
		t.Errorf("the owner still lists bob:\n%s", shown)
	}
	s.run("cy pull")
	s.says(0, "removed", "cy room list")
}

func TestLeaveNamesThoseWhoMissAPost(t *testing.T) {
	s := newTeam(t)
	s.form("2", "bob", "cy")
	s.run("cy send team handover")
	s.says(0, "will not be delivered to team/bob,", "cy room leave team --yes")
	if got := s.run("cy outbox list --jq .[].state"); got == "queued" {
		t.Errorf("the post is %s", got)
	}
}

func TestLeaveAsksAboutPostsThatNoRelayHas(t *testing.T) {
	s := newTeam(t)
	s.form("2", "bob", "cy")
	s.run("cy send team handover")
	if r := s.Try(args("cy room leave team")...); r.Status == 0 || !strings.Contains(r.Err, "still queued for team/bob,") {
		t.Errorf("leaving without --yes: %+v", r)
	}
}
