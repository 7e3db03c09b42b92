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

func (e Create) apply(s *State) error {
	s.Status, s.Owner, s.Title = Joined, s.Self, e.Title
	return Admit{{ACEID: s.Self, Name: e.OwnName, Relay: e.Relay}}.apply(s)
}

// Admit adds members, with one new roster. Their Joined is ignored, and their JoinedAt is now unless it is set.
type Admit []Member

func (e Admit) apply(s *State) error {
	if err := s.checkOwner(""); err != nil {
		return err
	}
	for _, m := range e {
		m.Name, m.Joined, m.JoinedAt = s.Members.NameFor(m.ACEID, m.Name), Membership(s.nextNumber()), cmp.Or(m.JoinedAt, s.Last.now)
		if old, _ := s.Members.Find(m.ACEID); old.present() { // it has lost the room, and joins again
			m.JoinedAt = old.JoinedAt
		}
		s.setMember(m)
		s.assume(m.ACEID, Version{})
	}
	s.Last.Admitted = true
	s.publish()
	return nil
}

// Remove removes a present member other than the owner.
type Remove struct{ ACEID string }

func (e Remove) apply(s *State) error {
	if err := s.checkOwner(e.ACEID); err != nil {
		return err
	}
	m, _ := s.Members.Find(e.ACEID)
	s.expel(m)
	s.publish()
	return nil
}

// Rename changes the title.
type Rename struct{ Title string }

func (e Rename) apply(s *State) error {
	if err := s.checkOwner(""); err != nil {
		return err
	}
	s.Title = e.Title
	s.publish()
	return nil
}

// Moved corrects the relay of a member, for the roster that the owner is about to send.
type Moved struct{ ACEID, Relay string }

func (e Moved) apply(s *State) error {
	if m, known := s.Members.Find(e.ACEID); known {
		m.Relay = e.Relay
		s.setMember(m)
	}
	return nil
}

// Transfer makes another present member the owner. Its substitutes are this identity and the oldest
// other member.
type Transfer struct{ To string }

func (e Transfer) apply(s *State) error {
	if err := s.checkOwner(e.To); err != nil {
		return err
	}
	if s.Unconfirmed { // two transfers for one term would split the room, and a backup may have lost the first
		return fault.Wrap(fault.NotPermitted, ErrUnconfirmed)
	}
	s.publish()
	s.hold(s.ownRoster())
	next, _ := s.Members.Find(e.To)
	own, _ := s.Members.Find(s.Self)
	successors := append(Members{next, own}, slices.DeleteFunc(s.Members.Present(), func(m Member) bool { return m == next || m == own })...)
	s.beginTerm(Signed{Statement: Statement{
		Kind: KindTransfer, Room: s.Room, Signer: s.Self, Version: Version{s.Term + 1, s.Number}, Members: successors[:min(len(successors), maxSuccessors)],
	}}, e.To)
	return nil
}

// Leave ends this identity's membership.
type Leave struct{}

func (Leave) apply(s *State) error {
	if s.Status != Joined {
		return fault.Wrap(fault.NotPermitted, ErrNotMember)
	}
	if s.owns() && len(s.Members.Present()) > 1 {
		return fault.Wrap(fault.NotPermitted, ErrOwnerStays)
	}
	own, _ := s.Members.Find(s.Self)
	s.hold(s.leave(s.Version, own, s.Last.now))
	s.depart(own)
	s.Last.left = true
	return nil
}

// Restored says that the state is from a backup. The identity asks every member for its state, and
// makes no transfer until one has answered. The answers bring back the statements that it has lost,
// including its own; see applyTransfer.
type Restored struct{}

func (Restored) apply(s *State) error {
	s.Unconfirmed = s.askAll() || s.Unconfirmed
	return nil
}

// Missed says that another installation of this identity may have fetched some of the room's messages.
// The identity asks every member for its state.
type Missed struct{}

func (Missed) apply(s *State) error {
	s.askAll()
	return nil
}

// askAll asks every other member for its state, and reports whether there is one.
func (s *State) askAll() (asked bool) {
	for _, m := range s.Members.Present() {
		if s.Status == Joined && m.ACEID != s.Self {
			asked, s.peer(m.ACEID).Ask = true, true
			s.request(m.ACEID, Notice{Kind: NoticeState, Replaces: true})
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

func (s *State) nextNumber() Number {
	s.Number = max(s.Number+1, s.Last.now.number())
	for _, m := range s.Members { // an entry may be from a roster that the owner has lost
		s.Number = max(s.Number, Number(m.Joined)+1)
	}
	return s.Number
}

// ownRoster returns the owner's statement of the room as it is. The owner does not hold its roster.
func (s *State) ownRoster() Held {
	roster := Statement{Kind: KindRoster, Room: s.Room, Signer: s.Self, Version: s.Version, Title: s.Title, Members: slices.Clone(s.Members)}
	return Held{Signed: Signed{Statement: roster}, Slot: SlotRoster}
}

func (s *State) publish() {
	s.nextNumber()
	s.putInForce(&Statement{Version: s.Version, Title: s.Title, Members: s.Members})
	s.Last.Published = true
}

func (s *State) expel(m Member) {
	s.hold(s.removal(s.Self, s.Version, m))
	s.depart(m)
	s.request(m.ACEID, Notice{Kind: NoticeState, Replaces: true})
}
