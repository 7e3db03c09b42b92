package compat_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app/signin"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// eachParked runs test for the releases that record_parked.sh has recorded.
func eachParked(t *testing.T, test func(t *testing.T, r release)) {
	eachRelease(t, func(t *testing.T, r release) {
		dir := filepath.Join(string(r), "parked")
		if _, err := os.Stat(dir); err != nil {
			t.Skip("this release parks no posts")
		}
		test(t, release(dir))
	})
}

// TestParkedPostsArrive delivers the posts and the withdrawal that a full queue had refused.
func TestParkedPostsArrive(t *testing.T) {
	eachParked(t, func(t *testing.T, r release) {
		s := r.unpack(t)
		s.replay(r.read(t, "home.txtar"), "")
		s.now += 3600

		relay, url := s.openRelay()
		defer relay.Close()
		rooms := func(e *core.Endpoint) feature.Hooks { return room.Rooms{Endpoint: e}.Hooks() }
		alice := s.openEndpoint("alice", url, relay.Handler(), file.Manifest(), rooms)
		bob := s.openEndpoint("bob", url, relay.Handler(), file.Manifest(), rooms)

		exchange(t, bob, alice)
		_, err := alice.RetryDue(t.Context())
		check(t, err)
		exchange(t, bob, alice)

		s.expect("Parked first,Parked second,Probe,Relayed",
			"--as", "bob", "inbox", "--jq", `map(.untrusted.body.message) | sort | join(",")`)
	})
}

func TestPageStaysLocked(t *testing.T) {
	eachParked(t, func(t *testing.T, r release) {
		s := r.unpack(t)
		if !signin.In(s.path("home/identities/carol")).IsLocked() {
			t.Error("the page that the release has locked is open")
		}
	})
}
