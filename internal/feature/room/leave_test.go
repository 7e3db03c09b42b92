package room_test

import (
	"bytes"
	"testing"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (u *user) leave() { u.must(u.rooms().Leave(u.t.Context(), u.room().ID)) }

// postFile posts a file that is large enough for an upload.
func (u *user) postFile() {
	u.startFile()
	u.must(u.SendFiles(u.t.Context()))
}

// startFile is postFile without the upload.
func (u *user) startFile() {
	u.t.Helper()
	staged, err := u.StageFile(u.t.Context(), "report", bytes.NewReader(make([]byte, 500<<10)))
	u.must(err)
	defer staged.Close()
	u.must(errOf(u.tryPost(u.t.Context(), staged.Message(""))))
	u.must(u.StartFiles(u.t.Context()))
}

// cutOff makes the user's requests to a relay fail, until it is called with "".
func (u *user) cutOff(relay string) { u.unreachable.Store(relay) }

// sendControl sends a message of the profile that no operation would send.
func (u *user) sendControl(to *user, messageType, body string) (id string) {
	value, err := wire.Parse([]byte(body), wire.MaxJSONDepth)
	u.must(err)
	u.must(u.FeatureHost().Update(u.t.Context(), func(tx *feature.Tx) (err error) {
		id, err = tx.Queue(feature.Message{Peer: to.ACEID(), Type: messageType, Body: value})
		return err
	}))
	u.must(u.FeatureHost().Turn(u.t.Context()))
	return id
}

func TestAFileOfAMemberArrivesAfterItsMembershipHasEnded(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		act            func(ann, bob, eve *user)
		files          int
		staysAsContact bool
	}{
		"a leave": {files: 1, act: func(_, bob, _ *user) { bob.postFile(); bob.leave() }},
		"a leave before the upload": {files: 1, act: func(ann, bob, eve *user) {
			bob.startFile()
			bob.leave()
			settle(ann, eve, bob)
			bob.must(bob.SendFiles(bob.t.Context()))
		}},
		"a removal": {files: 1, act: func(ann, bob, _ *user) { bob.postFile(); ann.expel(bob) }},
		"a removal of which the author learns first": {files: 1, act: func(ann, bob, _ *user) {
			bob.postFile()
			ann.expel(bob)
			bob.pull()
		}},
		"a leave from one of two rooms": {files: 1, staysAsContact: true, act: func(_, bob, eve *user) {
			eve.second(bob)
			bob.postFile()
			bob.leave()
		}},
		"a file after the removal": {act: func(ann, bob, _ *user) { ann.expel(bob); bob.postFile() }},
		"a file after the removal from one of two rooms": {staysAsContact: true, act: func(ann, bob, eve *user) {
			eve.second(bob)
			ann.expel(bob)
			bob.postFile()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			team := newWorld(t, 1).team("ann", "bob", "eve")
			ann, bob, eve := team[0], team[1], team[2]
			c.act(ann, bob, eve)
			settle(eve, ann, bob)
			if ann.accepts(bob) && c.files > 0 {
				t.Error("the owner still admits bob")
			}
			if got := eve.posts(); len(got) != c.files || len(eve.texts()) != c.files || eve.accepts(bob) != c.staysAsContact {
				t.Errorf("eve has %d posts and %d messages; she admits bob: %t", len(got), len(eve.texts()), eve.accepts(bob))
			}
		})
	}
}

func TestALeaveDoesNotOvertakeATransfer(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "eve")
	ann, bob, eve := team[0], team[1], team[2]
	ann.cutOff(w.relays[0])
	w.must(ann.rooms().Transfer(t.Context(), ann.room().ID, bob.ACEID()))
	ann.cutOff("")
	ann.leave()
	settle(bob, eve)
	for _, u := range []*user{bob, eve} {
		u.wantMembers("bob", "eve")
		if u.room().Owner != bob.ACEID() {
			t.Errorf("%s has missed the transfer", u.name)
		}
	}
}

// controlState returns the state of a control message, or "" once it is delivered and deleted.
func (u *user) controlState(id string) (state string) {
	u.must(u.Store().View(u.t.Context(), func(tx *store.Tx) error {
		entry, _, err := tx.Outbox(id)
		state = entry.State
		return err
	}))
	return state
}

func TestALeaveThatOvertakesItsTransferLosesNoOwner(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob")
	ann, bob := team[0], team[1]
	ann.sendControl(bob, "ace-toolkit:room:leave:1", `{"room":"`+ann.room().ID+`","joined":9007199254740991,"term":1}`)
	settle(bob, ann)
	ann.handOver(bob)
	bob.pull()
	bob.wantMembers("bob")
	bob.wantOwner(bob)
}

func TestATransferDoesNotKeepAMemberWhoHasLeft(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	team := w.team("ann", "bob", "eve")
	ann, bob, eve := team[0], team[1], team[2]
	bob.leave()
	w.must(ann.rooms().Transfer(t.Context(), ann.room().ID, bob.ACEID()))
	settle(team...)
	ann.wantMembers("ann", "eve")
	eve.wantMembers("ann", "eve")
}
