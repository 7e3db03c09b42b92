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
	t.Status = Joined
	t.Owner = t.Self
	t.Title = e.Title

	creator := Member{ACEID: t.Self, Name: e.OwnName, Relay: e.Relay}
	return Admit{creator}.apply(t)
}

// Admit adds members, with one new roster. Their Joined is ignored, and their JoinedAt is now unless it is set.
type Admit []Member

func (e Admit) apply(t *transition) error {
	if err := t.checkOwner(); err != nil {
		return err
	}

	for _, m := range e {
		t.advanceNumber()
		m.Name = t.Members.NameFor(m.ACEID, m.Name)
		m.Joined = Membership(t.Number)
		m.JoinedAt = cmp.Or(m.JoinedAt, t.now)

		old, _ := t.Members.Find(m.ACEID)
		if old.present() { // the member has lost its data, and joins again
			m.JoinedAt = old.JoinedAt
		}

		t.setMember(m)
		t.assumeVersion(m.ACEID, Version{})
	}

	t.Admitted = true
	t.publish()
	return nil
}

// Remove removes a present member other than the owner.
type Remove struct{ ACEID string }

func (e Remove) apply(t *transition) error {
	if err := t.checkOwner(); err != nil {
		return err
	}
	m, err := t.otherMember(e.ACEID)
	if err != nil {
		return err
	}

	t.expel(m)
	t.publish()
	return nil
}

// Rename changes the title.
type Rename struct{ Title string }

func (e Rename) apply(t *transition) error {
	if err := t.checkOwner(); err != nil {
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
	if err := t.checkOwner(); err != nil {
		return err
	}
	newOwner, err := t.otherMember(e.To)
	if err != nil {
		return err
	}
	if t.Unconfirmed {
		// Two transfers for one term would split the room, and the backup may lack the first.
		return fault.Wrap(fault.NotPermitted, ErrUnconfirmed)
	}

	t.publish()
	t.hold(t.ownRoster())

	transfer := Statement{
		Kind:    KindTransfer,
		Room:    t.Room,
		Signer:  t.Self,
		Version: Version{Term: t.Term + 1, Number: t.Number},
		Members: t.successors(newOwner),
	}
	t.beginTerm(Signed{Statement: transfer}, e.To)
	return nil
}

// successors returns the entries of a transfer: the new owner, and then its substitutes.
func (s *State) successors(newOwner Member) Members {
	own, _ := s.Members.Find(s.Self)
	others := slices.DeleteFunc(s.Members.Present(), func(m Member) bool { return m == newOwner || m == own })

	all := append(Members{newOwner, own}, others...)
	return all[:min(len(all), maxSuccessors)]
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
	asked := t.askAll()
	if asked {
		t.Unconfirmed = true
	}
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
	if t.Status != Joined {
		return false
	}

	for _, m := range t.Members.Present() {
		if m.ACEID == t.Self {
			continue
		}
		t.editPeer(m.ACEID).Ask = true
		t.request(m.ACEID, Notice{Kind: NoticeState, Replaces: true})
		asked = true
	}
	return asked
}

// checkOwner checks that this identity owns the room. Code: not_permitted.
func (s *State) checkOwner() error {
	if s.Status != Joined {
		return fault.Wrap(fault.NotPermitted, ErrNotMember)
	}
	if !s.owns() {
		return fault.Wrap(fault.NotPermitted, ErrNotOwner)
	}
	return nil
}

// otherMember returns a present member other than this identity. Code: invalid_argument.
func (s *State) otherMember(aceID string) (Member, error) {
	m, _ := s.Members.Find(aceID)
	if aceID == s.Self || !m.present() {
		return Member{}, fault.New(fault.InvalidArgument, "%s is not another member of the room", aceID)
	}
	return m, nil
}

// advanceNumber raises the roster number above every known one, and at least to the clock.
func (t *transition) advanceNumber() {
	t.Number = max(t.Number+1, t.now.number())

	// An entry may be from a roster that the owner has lost.
	for _, m := range t.Members {
		t.Number = max(t.Number, Number(m.Joined)+1)
	}
}

// ownRoster returns the owner's statement of the room as it is. The owner does not hold its roster.
func (s *State) ownRoster() Held {
	roster := Statement{
		Kind:    KindRoster,
		Room:    s.Room,
		Signer:  s.Self,
		Version: s.Version,
		Title:   s.Title,
		Members: slices.Clone(s.Members),
	}
	return Held{Signed: Signed{Statement: roster}, Slot: SlotRoster}
}

// publish makes the current list a new roster. [Owed] then has a notice for every other member.
func (t *transition) publish() {
	t.advanceNumber()
	t.putInForce(&Statement{Version: t.Version, Title: t.Title, Members: t.Members})
	t.Published = true
}

// expel removes a member, and requests the notice that carries its removal.
func (t *transition) expel(m Member) {
	t.hold(t.removal(t.Self, t.Version, m))
	t.depart(m)
	t.request(m.ACEID, Notice{Kind: NoticeState, Replaces: true})
}
