package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// TestRooms plays worlds in which the hosts share a room. The generated histories of package room
// cover more kinds of history. These worlds add lost and repeated packets, failing disks and power
// cuts, under the rules of the other worlds. -seed and -seeds choose the worlds.
func TestRooms(t *testing.T) {
	if !testing.Short() { // the race detector checks that these sequential worlds overlap no requests
		testsize.Long(t)
	}
	stages, first := newStages(t), max(*firstSeed, 1)
	count := uint64(*seedCount)
	if count == 0 {
		count = uint64(testsize.Rounds(len(roomWeathers), len(roomWeathers), 200))
	}
	for seed := first; seed < first+count; seed++ {
		if w := play(t, stages, drawRoomPlan(seed)); w.broken != nil {
			t.Errorf("seed %d broke %s\n%s", seed, w.broken, strings.Join(w.trace, "\n"))
		}
	}
}

// roomWeathers leaves out a second process, whose actions know nothing of rooms.
var roomWeathers = slices.DeleteFunc(slices.Clone(weathers), func(w weather) bool { return w.rival > 0 })

// roomShape has four hosts at two relays. The first knows the second and the third, and only the
// third knows the fourth.
const roomShape = 5

var foundRoom = action{"found a room", 1, true, func(w *world, _, _ *host) { w.foundRoom() }}

var roomActions = []action{
	{"pull", 10, false, func(_ *world, h, _ *host) { h.expect("pull", h.pull(0)) }},
	{"upkeep", 3, false, func(_ *world, h, _ *host) { h.upkeep() }},
	{"wait", 3, true, func(w *world, _, _ *host) { w.now.Add(1 + w.rand.Int64N(4000)) }},
	{"late request", 2, true, func(w *world, _, _ *host) { w.release() }},
	{"post", 6, false, func(_ *world, h, _ *host) { h.post() }},
	{"invite to the room", 4, false, func(w *world, h, _ *host) { w.inviteToRoom(w.ownerOr(h), h) }},
	{"remove from the room", 1, false, func(w *world, h, _ *host) {
		w.changeRoom(w.ownerOr(h), "remove", func(r room.Rooms) error {
			_, err := r.Remove(w.ctx, w.room, h.id.ACEID())
			return err
		})
	}},
	{"transfer the room", 2, false, func(w *world, h, _ *host) {
		w.changeRoom(w.ownerOr(h), "transfer", func(r room.Rooms) error { return r.Transfer(w.ctx, w.room, h.id.ACEID()) })
	}},
	{"leave the room", 1, false, func(w *world, h, _ *host) {
		w.changeRoom(h, "leave", func(r room.Rooms) error { return r.Leave(w.ctx, w.room) })
	}},
}

func drawRoomPlan(seed uint64) plan {
	r, hosts := rand.New(rand.NewPCG(seed, 5)), len(shapes[roomShape].hosts)
	p := plan{seed: seed, mode: modes[0], shape: roomShape, weather: roomWeathers[seed%uint64(len(roomWeathers))], rooms: true}
	p.steps = []step{{action: &foundRoom, seed: r.Uint64()}}
	for range 30 {
		p.steps = append(p.steps, drawStep(roomActions, hosts, r))
	}
	return p
}

func (h *host) rooms() room.Rooms { return room.Rooms{Endpoint: h.endpoint} }

// room returns the host's state of the room, which is zero if it has none.
func (h *host) room() room.Room {
	h.shelter()
	in, _, err := h.rooms().Find(h.w.ctx, h.w.room)
	h.w.must(err)
	return in
}

// ownerOr returns a host that takes itself for the owner, or else h.
func (w *world) ownerOr(h *host) *host {
	for _, other := range w.hosts {
		if in := other.room(); in.State == room.Joined && in.Owner == other.id.ACEID() {
			return other
		}
	}
	return h
}

// foundRoom has the first host create the room, and invite its two contacts.
func (w *world) foundRoom() {
	for _, h := range w.hosts {
		w.nested(h, "publish", func() { h.upkeep() })
	}
	owner := w.hosts[0]
	owner.shelter()
	in, err := owner.rooms().Create(w.ctx, "team", owner.name, owner.relay.url())
	w.must(err)
	w.room = in.ID
	w.inviteToRoom(owner, w.hosts[1])
	w.inviteToRoom(owner, w.hosts[2])
}

func (w *world) changeRoom(h *host, what string, change func(room.Rooms) error) {
	w.nested(h, what, func() {
		h.expect(what, change(h.rooms()), fault.NotPermitted, fault.InvalidArgument, fault.UnsupportedSchema)
	})
}

// inviteToRoom has a guest accept its invitations. Each operation has its own faults.
func (w *world) inviteToRoom(owner, guest *host) {
	w.changeRoom(owner, "invite", func(r room.Rooms) error { return r.Invite(w.ctx, w.room, guest.id.ACEID()) })
	w.nestedPull(guest)
	w.changeRoom(guest, "accept", func(r room.Rooms) error {
		list, err := r.Invitations(w.ctx)
		if i := slices.IndexFunc(list, func(i room.Invitation) bool { return !i.Outgoing }); i >= 0 {
			return r.Accept(w.ctx, list[i], "", guest.name)
		}
		return err
	})
	w.nestedPull(owner)
	w.nestedPull(guest)
}

// post queues a post and attempts its copies. The ledger learns of them from the outbox.
func (h *host) post() {
	draft, err := h.rooms().NewPost(h.w.ctx, h.w.room, "", "")
	if h.expect("post", err, fault.NotPermitted); err != nil {
		return
	}
	var copies []core.OutMessage
	for _, m := range draft.Recipients {
		copies = append(copies, core.OutMessage{To: m.ACEID, ThreadID: draft.String(), Body: profile.TextBody(fmt.Sprint("post ", h.w.step))})
	}
	for _, r := range h.endpoint.EnqueueAll(h.w.ctx, copies) {
		if h.expect("post", r.Err); r.Err == nil {
			h.w.sent.add(r.Outgoing.MessageID, h, r.Outgoing.To)
		}
	}
	h.expect("retry", h.retry())
}

// isPost reports whether an entry is the copy of a post.
func isPost(e store.OutboxEntry) bool {
	_, ok := room.ParsePost(e.Type, e.ThreadID)
	return ok
}

// listedMembers returns the field listed of a view.
func listedMembers(tx *store.Tx) (map[string]bool, error) {
	listed := map[string]bool{}
	var peer string
	var present bool
	err := tx.ForFeature().Rows("SELECT peer, NOT gone AND state = 'member' FROM room_member JOIN room ON id = room", nil,
		func() error { listed[peer] = present; return nil }, &peer, &present)
	return listed, err
}

// lists reports whether a roster has ever listed a peer, which admits it.
func (v *view) lists(peer string) bool {
	_, listed := v.listed[peer]
	return listed
}

// settleRoom stops the faults, and checks that the members agree and that every post has ended.
func (w *world) settleRoom() {
	w.calm = true
	w.note("calm")
	for len(w.late) > 0 {
		w.release()
	}
	for round := 0; w.broken == nil && (round < 4 || round < 12 && w.pending() > 0); round++ {
		w.now.Add(int64(min(round, 1)) * day)
		w.round(true)
	}
	for _, m := range w.sent.list {
		w.checkEnd(m)
	}
	owner := w.ownerOr(w.hosts[0])
	want := owner.room()
	for _, h := range w.hosts {
		in := h.room()
		if in.State != room.Joined && !want.Has(h.id.ACEID()) {
			continue
		}
		if in.State != room.Joined || in.Owner != owner.id.ACEID() || !slices.Equal(in.Present(), want.Present()) {
			w.violate("members agree", ofRooms, "%s has %+v, and the owner %s has %+v", h.name, in, owner.name, want)
		}
	}
}

const ofRooms = "docs/spec/room-profile.md"
