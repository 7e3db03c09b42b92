package roster

import (
	"cmp"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
)

// The causes for which an operation is refused, with the code not_permitted unless it says otherwise.
var (
	ErrNotMember   = errors.New("you are no longer a member")
	ErrNotOwner    = errors.New("only the owner of a room can do that")
	ErrOwnerStays  = errors.New("a room with other members needs an owner")
	ErrUnconfirmed = errors.New("no member has confirmed the room since your backup was restored")
)

// Create makes a room whose only member is its owner. The state needs only Self and Room.
type Create struct{ Title, OwnName, Relay string }

func (e Create) apply(t *transition) error {
	t.Status, t.Owner, t.Title = Joined, t.Self, e.Title
	return Admit{{ACEID: t.Self, Name: e.OwnName, Relay: e.Relay}}.apply(t)
}

// Admit adds members, with one new roster. Their Joined is ignored, and their JoinedAt is now unless it is set.
type Admit []Member

func (e Admit) apply(t *transition) error {
	if err := t.checkOwner(""); err != nil {
		return err
	}
	for _, m := range e {
		m.Name, m.Joined, m.JoinedAt = t.Members.NameFor(m.ACEID, m.Name), Membership(t.nextNumber()), cmp.Or(m.JoinedAt, t.now)
		if old, _ := t.Members.Find(m.ACEID); old.present() { // it has lost the room, and joins again
			m.JoinedAt = old.JoinedAt
		}
		t.setMember(m)
		t.assume(m.ACEID, Version{})
	}
	t.Admitted = true
	t.publish()
	return nil
}

// Remove removes a present member other than the owner.
type Remove struct{ ACEID string }

func (e Remove) apply(t *transition) error {
	if err := t.checkOwner(e.ACEID); err != nil {
		return err
	}
	m, _ := t.Members.Find(e.ACEID)
	t.expel(m)
	t.publish()
	return nil
}

// Rename changes the title.
type Rename struct{ Title string }

func (e Rename) apply(t *transition) error {
	if err := t.checkOwner(""); err != nil {
		return err
	}
	t.Title = e.Title
	t.publish()
	return nil
}

// Moved corrects the relay of a member, for the roster that the owner is about to send.
type Moved struct{ ACEID, Relay string }

func (e Moved) apply(t *transition) error {
	if m, known := t.Members.Find(e.ACEID); known {
		m.Relay = e.Relay
		t.setMember(m)
	}
	return nil
}

// Transfer makes another present member the owner. Its substitutes are this identity and the oldest
// other member.
type Transfer struct{ To string }

func (e Transfer) apply(t *transition) error {
	if err := t.checkOwner(e.To); err != nil {
		return err
	}
	if t.Unconfirmed { // two transfers for one term would split the room, and a backup may have lost the first
		return fault.Wrap(fault.NotPermitted, ErrUnconfirmed)
	}
	t.publish()
	t.hold(t.ownRoster())
	next, _ := t.Members.Find(e.To)
	own, _ := t.Members.Find(t.Self)
	successors := append(Members{next, own}, slices.DeleteFunc(t.Members.Present(), func(m Member) bool { return m == next || m == own })...)
	t.beginTerm(Signed{Statement: Statement{
		Kind: KindTransfer, Room: t.Room, Signer: t.Self, Version: Version{t.Term + 1, t.Number}, Members: successors[:min(len(successors), maxSuccessors)],
	}}, e.To)
	return nil
}

// Leave ends this identity's membership.
type Leave struct{}

func (Leave) apply(t *transition) error {
	if t.Status != Joined {
		return fault.Wrap(fault.NotPermitted, ErrNotMember)
	}
	if t.owns() && len(t.Members.Present()) > 1 {
		return fault.Wrap(fault.NotPermitted, ErrOwnerStays)
	}
	own, _ := t.Members.Find(t.Self)
	t.hold(t.leave(t.Version, own, t.now))
	t.depart(own)
	t.left = true
	return nil
}

// Restored says that the state is from a backup. The identity asks every member for its state, and
// makes no transfer until one has answered. The answers bring back the statements that it has lost,
// including its own; see applyTransfer.
type Restored struct{}

func (Restored) apply(t *transition) error {
	t.Unconfirmed = t.askAll() || t.Unconfirmed
	return nil
}

// Missed says that another installation of this identity may have fetched some of the room's messages.
// The identity asks every member for its state.
type Missed struct{}

func (Missed) apply(t *transition) error {
	t.askAll()
	return nil
}

// askAll asks every other member for its state, and reports whether there is one.
func (t *transition) askAll() (asked bool) {
	for _, m := range t.Members.Present() {
		if t.Status == Joined && m.ACEID != t.Self {
			asked, t.peer(m.ACEID).Ask = true, true
			t.request(m.ACEID, Notice{Kind: NoticeState, Replaces: true})
		}
	}
	return asked
}

// checkOwner checks that this identity owns the room, and that other is "" or another present member.
func (s *State) checkOwner(other string) error {
	switch {
	case s.Status != Joined:
		return fault.Wrap(fault.NotPermitted, ErrNotMember)
	case !s.owns():
		return fault.Wrap(fault.NotPermitted, ErrNotOwner)
	case other != "" && (other == s.Self || !s.Members.Has(other)):
		return fault.New(fault.InvalidArgument, "%s is not another member of the room", other)
	}
	return nil
}

func (t *transition) nextNumber() Number {
	t.Number = max(t.Number+1, t.now.number())
	for _, m := range t.Members { // an entry may be from a roster that the owner has lost
		t.Number = max(t.Number, Number(m.Joined)+1)
	}
	return t.Number
}

// ownRoster returns the owner's statement of the room as it is. The owner does not hold its roster.
func (s *State) ownRoster() Held {
	roster := Statement{Kind: KindRoster, Room: s.Room, Signer: s.Self, Version: s.Version, Title: s.Title, Members: slices.Clone(s.Members)}
	return Held{Signed: Signed{Statement: roster}, Slot: SlotRoster}
}

func (t *transition) publish() {
	t.nextNumber()
	t.putInForce(&Statement{Version: t.Version, Title: t.Title, Members: t.Members})
	t.Published = true
}

func (t *transition) expel(m Member) {
	t.hold(t.removal(t.Self, t.Version, m))
	t.depart(m)
	t.request(m.ACEID, Notice{Kind: NoticeState, Replaces: true})
}
