package room_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/revoke"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// TestGeneratedHistories runs two overlapping rooms on two relays through joins, removals,
// leaves, transfers, outages, killed commands, key changes, restores and absences. It checks that
// each post arrives once or its author is told, that no former member returns, and that the
// members agree in the end. ACE_TEST_SEED chooses the first seed, ACE_TEST_HISTORIES how many
// histories run, and ACE_TEST_STEPS their length.
func TestGeneratedHistories(t *testing.T) {
	t.Parallel()
	first, _ := strconv.ParseUint(os.Getenv("ACE_TEST_SEED"), 10, 64)
	count, _ := strconv.ParseUint(os.Getenv("ACE_TEST_HISTORIES"), 10, 64)
	steps, _ := strconv.Atoi(os.Getenv("ACE_TEST_STEPS"))
	for i := range cmp.Or(count, testsize.Rounds[uint64](1, 3, 200)) {
		runHistory(t, first+i, cmp.Or(steps, defaultSteps))
	}
}

// TestRareHistories replays the seeds of situations that few histories reach.
func TestRareHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range []uint64{
		70200000, // a leave reaches only former members
		70200094, // a restore loses a leave, and the leaver ends the contact
		71300068, // the owner never returns to answer a second join
		71400152, // a restored former owner leaves in a term before its own
		71400180, // a key change voids the signature of a queued leave
		71500015, // a new owner's roster lacks a leave that a restored owner's roster has shown
		71700229, // a restored owner removes a member, and then learns that it owns a later term
		71700603, // a leaver joins again, and is away until its grace period would have ended
		71700758, // a restore, a key change and a transfer lose a member
		72100087, // only removed members have the transfer that a restored owner has lost
		75000422, // a restored former owner removes a member, and the new owner never publishes
		75000485, // a restored former owner with a new key admits a newcomer
		76000096, // the last other member leaves before it is introduced to the owner
		77000394, // a leaver has lost the return of a member that still lists it
	} {
		runHistory(t, seed, defaultSteps)
	}
}

const defaultSteps = 50

func runHistory(t *testing.T, seed uint64, steps int) {
	t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
		t.Parallel()
		h := newHistory(t, seed)
		for range steps {
			h.step()
		}
		h.finish()
	})
}

func roomNames() []string { return []string{"team", "ops"} }

type history struct {
	*world
	random *rand.Rand
	people map[*user]*person
	active []*user // without the user who never returns
	posts  []written
	log    []string
	broken []string // the promises that the last check has found unkept

	restored, keyChanged bool
	transfers            map[string][]*user // by room: each user once for each of its transfers
}

// person is what the test knows of a user, beyond the user's own store.
type person struct {
	restore  func()          // of the last backup, or nil
	restores int             // so far
	received map[string]bool // the texts in the stores that restores have replaced
	gone     map[[2]string]departure
	lost     map[[2]string]departure // those of gone that a restore has undone
}

// departure is a member, by room and ACE ID, that a store has seen gone.
type departure struct {
	joined int64
	owner  string // whom the store followed then
	term   int64
}

// written is a post, with the membership at the time of writing.
type written struct {
	room.Post
	text, roomName string
	author         *user
	restores       int
	members        map[string]int64 // Joined, by ACE ID
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{world: newWorld(t, 2), random: rand.New(rand.NewPCG(seed, 0)), people: map[*user]*person{}, transfers: map[string][]*user{}}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("\n" + strings.Join(h.log, "\n"))
		}
	})
	team := h.team("ann", "bob", "cat")
	dee := h.add("dee")
	h.add("eli")
	h.roomName = "ops"
	team[2].create()
	link := team[2].link(2)
	team[1].join(link)
	dee.join(link)
	for _, u := range h.users {
		h.people[u] = &person{received: map[string]bool{}, gone: map[[2]string]departure{}, lost: map[[2]string]departure{}}
	}
	team[2].pull()
	h.active = slices.Clone(h.users)
	return h
}

func (h *history) note(format string, args ...any) {
	h.log = append(h.log, fmt.Sprintf(format, args...))
}

// owner returns a user who believes that it owns the room, or nil.
func (h *history) owner() *user {
	for _, i := range h.random.Perm(len(h.active)) {
		if u := h.active[i]; u.room().State == room.Joined && u.room().Owner == u.ACEID() {
			return u
		}
	}
	return nil
}

// describe returns a user's view of the room, with a star for the owner.
func describe(u *user) string {
	in := u.room()
	owner, _ := in.Member(in.Owner)
	return fmt.Sprintf("%s %s *%s %v", u.roomName, in.State, owner.Name, u.memberNames())
}

// command runs f as a process of u. One in six is killed after one of its first requests, and
// one in six cannot reach one of the relays.
func (h *history) command(u *user, what string, f func(context.Context) error) {
	ctx, cancel := context.WithCancel(h.t.Context())
	defer cancel()
	trouble := h.random.IntN(6)
	switch trouble {
	case 0:
		what, u.kill, u.killAt = what+", killed", cancel, u.requests.Load()+1+h.random.Int64N(4)
	case 1:
		what += ", in an outage"
		u.cutOff(h.relays[h.random.IntN(len(h.relays))])
	}
	err := f(ctx)
	u.kill = nil
	u.cutOff("")
	h.note("%s: %s (%v): %s", u.name, what, err, describe(u))
	if trouble < 2 {
		h.must(u.Close())
		u.open()
	}
	h.checkNobodyReturns(u)
}

func (h *history) run(u *user) {
	h.command(u, "run", func(ctx context.Context) error {
		_, _ = u.Upkeep(ctx)
		_, err := u.Pull(ctx, 0, nil)
		return err
	})
}

func (h *history) step() {
	h.now.Add(1 + h.random.Int64N(600))
	h.roomName = roomNames()[h.random.IntN(3)/2]
	u, owner := h.active[h.random.IntN(len(h.active))], h.owner()
	target := h.users[h.random.IntN(len(h.users))]
	switch n := h.random.IntN(100); {
	case n < 22:
		h.post(u)
	case n < 36 && owner != nil && owner != u && u.room().State != room.Joined:
		h.command(owner, "invite "+u.name, func(ctx context.Context) error {
			made, err := owner.rooms().CreateLink(ctx, owner.room().ID, 1, core.LinkOptions{})
			if err == nil {
				_, err = u.Join(h.t.Context(), made.Link, core.PairingNames{DisplayName: u.name})
			}
			return err
		})
	case n >= 36 && n < 41 && owner != nil:
		h.command(owner, "remove "+target.name, func(ctx context.Context) error {
			return errOf(owner.rooms().Remove(ctx, owner.room().ID, target.ACEID()))
		})
	case n >= 41 && n < 46:
		h.command(u, "leave", func(ctx context.Context) error { return u.rooms().Leave(ctx, u.room().ID) })
	case n >= 46 && n < 54 && owner != nil:
		h.command(owner, "transfer to "+target.name, func(ctx context.Context) error { return owner.rooms().Transfer(ctx, owner.room().ID, target.ACEID()) })
		if owner.room().Owner != owner.ACEID() {
			h.transfers[h.roomName] = append(h.transfers[h.roomName], owner)
		}
	case n >= 54 && n < 57:
		h.passWithout(u)
	case n >= 57 && n < 66:
		h.backupOrRestore(u)
	case n == 66:
		h.note("%s changes its key", u.name)
		h.keyChanged = true
		u.changeKey()
	case n == 67 && len(h.active) == len(h.users):
		h.note("%s never returns", u.name)
		h.active = slices.DeleteFunc(h.active, func(other *user) bool { return other == u })
	default:
		h.run(u)
	}
}

// passWithout lets 5 to 20 days pass, in which all others run.
func (h *history) passWithout(away *user) {
	for range 1 + h.random.IntN(4) {
		h.note("five days pass without %s", away.name)
		h.now.Add(5 * day)
		for _, u := range h.active {
			if u != away {
				h.run(u)
			}
		}
	}
}

func (h *history) backupOrRestore(u *user) {
	p := h.people[u]
	if p.restore == nil {
		if u.room().State == room.Joined {
			h.note("%s: backup", u.name)
			p.restore = u.backup()
		}
		return
	}
	h.note("%s: restore", u.name)
	for _, text := range u.texts() {
		p.received[text] = true
	}
	p.restore()
	for key, d := range p.gone {
		in, _, err := u.rooms().Find(h.t.Context(), key[0])
		h.must(err)
		if m, _ := in.Member(key[1]); !m.Gone || m.Joined < d.joined {
			p.lost[key] = d
		}
	}
	p.restore, p.restores, p.gone, h.restored = nil, p.restores+1, map[[2]string]departure{}, true
}

func (h *history) post(u *user) {
	p := written{text: fmt.Sprint("post ", len(h.log)), roomName: h.roomName, author: u, restores: h.people[u].restores, members: map[string]int64{}}
	for _, other := range h.users { // whoever any user has heard of is a member
		for _, m := range other.room().Present() {
			p.members[m.ACEID] = max(p.members[m.ACEID], m.Joined)
		}
	}
	own, _ := u.room().Member(u.ACEID())
	p.members[u.ACEID()] = own.Joined
	h.command(u, p.text, func(ctx context.Context) (err error) {
		if p.Post, err = u.tryPost(ctx, core.OutMessage{Body: profile.TextBody(p.text)}); err == nil {
			h.posts = append(h.posts, p)
		}
		return err
	})
}

// checkNobodyReturns checks that a former member returns only by joining again. The exception is
// the first list of a term, which undoes what a restored owner has changed in an earlier one.
func (h *history) checkNobodyReturns(u *user) {
	rooms, err := u.rooms().List(h.t.Context())
	h.must(err)
	gone := h.people[u].gone
	for _, in := range rooms {
		for _, m := range in.Members {
			key := [2]string{in.ID, m.ACEID}
			switch d, was := gone[key]; {
			case m.Gone && (!was || m.Joined > d.joined):
				gone[key] = departure{m.Joined, in.Owner, u.term(in)}
			case m.Gone || !was || m.Joined > d.joined:
			case h.restored && (d.owner != in.Owner || d.term < u.term(in)):
				delete(gone, key)
			default:
				h.t.Fatalf("%s has returned to %s for %s without joining again", m.Name, in.Name, u.name)
			}
		}
	}
}

func (u *user) term(in room.Room) (term int64) {
	u.must(u.FeatureHost().View(u.t.Context(), func(tx *feature.Tx) error {
		return errOf(tx.Row("SELECT term FROM room WHERE id = ?", []any{in.ID}, &term))
	}))
	return term
}

// round lets some days pass, and then everybody runs and pulls.
func (h *history) round(days int64, pulls int) {
	h.now.Add(days * day)
	for _, u := range h.active {
		u.run()
	}
	for _, u := range slices.Repeat(h.active, pulls) {
		u.pull()
	}
	for _, u := range h.active {
		h.checkNobodyReturns(u)
	}
}

// finish lets the members exchange posts until the promises are kept, for at most 12 days. Days are
// expensive, because every pair of members renews its permits.
func (h *history) finish() {
	for i := range 4 {
		days := int64(min(i, 1))
		h.round(3*days, 1)
		for _, h.roomName = range roomNames() {
			for _, u := range h.active {
				_, _ = u.tryPost(h.t.Context(), core.OutMessage{Body: profile.TextBody(fmt.Sprint(h.roomName, u.name, i))}) // it may be alone or no member
			}
		}
		h.round(days, 2)
		if h.check(i); len(h.broken) == 0 {
			return
		}
	}
	h.t.Error(strings.Join(h.broken, "\n"))
}

func (h *history) breaks(format string, args ...any) {
	h.broken = append(h.broken, fmt.Sprintf(format, args...))
}

// check checks the promises after an exchange of posts.
func (h *history) check(exchange int) {
	h.broken = nil
	for _, h.roomName = range roomNames() {
		for _, u := range h.active {
			h.note("%s: %s; doubt: %t", u.name, describe(u), u.hasDoubt())
		}
		h.checkMembersAgree(exchange)
	}
	for _, p := range h.posts {
		if p.restores == h.people[p.author].restores && slices.Contains(h.active, p.author) { // otherwise the post is lost with its store
			h.checkPost(p)
		}
	}
	for _, u := range h.active {
		h.checkInbox(u)
	}
}

// checkPost checks each copy of a post, also that of a leaver. A member of whom the author has
// learnt late must have a copy too, if both have stayed.
func (h *history) checkPost(p written) {
	h.roomName = p.roomName
	stayed := func(u *user) bool { // by the word of both sides
		for _, observer := range []*user{u, p.author} {
			if m, known := observer.room().Member(u.ACEID()); observer.room().State != room.Joined || !known || m.Gone || m.Joined != p.members[u.ACEID()] {
				return false
			}
		}
		return true
	}
	outcomes := p.author.outcomes(p.Post)
	for _, u := range h.users {
		state, queued := outcomes[u.ACEID()]
		if u == p.author || !queued && !(stayed(u) && stayed(p.author)) {
			continue
		}
		reached := h.people[u].received[p.text] || slices.Contains(u.texts(), p.text)
		if told := state == core.StateExpired || state == core.StateRejected || state == core.StateAbandoned; !reached && !told {
			h.breaks("%s of %s has not reached %s, and its copy is %q", p.text, p.author.name, u.name, state)
		}
	}
}

// checkInbox checks that no post has arrived twice, or outside its room.
func (h *history) checkInbox(u *user) {
	inbox, err := u.Inbox(h.t.Context(), core.InboxFilter{})
	h.must(err)
	texts := u.texts()
	for _, m := range inbox {
		if m.Type == revoke.ID { // the notice that ends a contact has no text, so it sorts first
			texts = texts[1:]
		}
	}
	if len(slices.Compact(slices.Clone(texts))) != len(texts) {
		h.breaks("%s has a post twice: %q", u.name, texts)
	}
	if posts := u.posts(); !slices.Equal(texts, posts) {
		h.breaks("%s has %q, but in rooms only %q", u.name, texts, posts)
	}
}

// mayLackProof reports whether a key change has voided signatures, or a restored owner may have
// handed the room over twice.
func (h *history) mayLackProof() bool {
	counts := map[*user]int{}
	for _, u := range h.transfers[h.roomName] {
		counts[u] += min(h.people[u].restores, 1)
	}
	return h.keyChanged || slices.ContainsFunc(slices.Collect(maps.Values(counts)), func(n int) bool { return n > 1 })
}

// departureIsLost reports whether a restore has lost the departure of a member whom u lists, and the
// former member cannot repeat it because its grace period for u and the owner has ended. A member
// that still has the departure differs from u, which is reported.
func (h *history) departureIsLost(u, former *user) bool {
	in := u.room()
	inContact := func(o *user) bool { return (o == u || o.ACEID() == in.Owner) && former.admits(o) }
	hasLost := func(o *user) bool {
		d, lost := h.people[o].lost[[2]string{in.ID, former.ACEID()}]
		return lost && d.joined >= u.entry(former).Joined && former.hasEndedContact(o)
	}
	return former.room().State != room.Joined && slices.ContainsFunc(h.users, hasLost) && !slices.ContainsFunc(h.users, inContact)
}

// ownDepartureIsLost reports whether u has restored a backup from before its own departure, and the
// other user cannot tell it so because u's grace period has ended there.
func (h *history) ownDepartureIsLost(u, other *user) bool {
	d, lost := h.people[u].lost[[2]string{u.room().ID, u.ACEID()}]
	return lost && d.joined >= u.entry(u).Joined && other.hasEndedContact(u) && !other.admits(u)
}

// admissionIsLost reports whether an owner has admitted a former member again, and never returns to
// tell it so. Like any newcomer, it enters only on the owner's answer.
func (h *history) admissionIsLost(u, joiner *user) bool {
	ownerRuns := slices.ContainsFunc(h.active, func(o *user) bool { return o.ACEID() == u.room().Owner })
	return !ownerRuns && joiner.room().State != room.Joined && u.entry(joiner).Joined > joiner.entry(joiner).Joined
}

// hasEndedContact reports whether the grace period of a peer has ended.
func (u *user) hasEndedContact(peer *user) (ended bool) {
	u.must(u.Store().View(u.t.Context(), func(tx *store.Tx) error {
		r, _, err := tx.Revocation(peer.ACEID())
		ended = r.Automatic
		return err
	}))
	return ended
}

// checkMembersAgree checks that members who can reach each other have the same owner and members.
// If a proof is missing, one of them must say so. While their owner runs, they also reach each other.
func (h *history) checkMembersAgree(exchange int) {
	for _, u := range h.active {
		in := u.room()
		statuses, err := u.rooms().Statuses(h.t.Context(), in)
		h.must(err)
		for _, other := range h.active {
			if u == other || in.State != room.Joined || !in.Has(other.ACEID()) || other.room().State == "" {
				continue
			}
			connected := statuses[other.ACEID()].Connection == room.Connected
			hasOwner := slices.ContainsFunc(h.active, func(o *user) bool {
				// An owner cannot introduce a member that follows another owner without a proof.
				return o.ACEID() == in.Owner && describe(o) == describe(u) && !(h.mayLackProof() && slices.Contains(o.doubt().Members, other.ACEID()))
			})
			switch {
			case h.mayLackProof() && (u.hasDoubt() || other.hasDoubt()), !connected && !hasOwner:
			case other.room().State != room.Joined && slices.ContainsFunc(other.invitations(), func(i room.Invitation) bool { return i.Room == in.ID }):
			case h.departureIsLost(u, other), h.ownDepartureIsLost(u, other), h.admissionIsLost(u, other):
			case describe(u) != describe(other):
				h.breaks("%s has %s, but %s has %s", u.name, describe(u), other.name, describe(other))
			case !slices.Contains(other.posts(), fmt.Sprint(h.roomName, u.name, exchange)):
				h.breaks("%s does not reach %s in %s", u.name, other.name, h.roomName)
			case slices.Contains(u.doubt().Rejecters, other.ACEID()):
				h.breaks("%s warns of %s in %s, although they agree", u.name, other.name, h.roomName)
			}
		}
	}
}
