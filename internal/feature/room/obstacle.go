package room

import (
	"cmp"
	"fmt"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// The reasons of a [feature.Obstacle].
const (
	reasonIntroduction = "introduction_pending"
	reasonEnded        = "membership_ended"
)

// obstacle refuses the messages of a former member, and lets those to a present member wait for
// its permit. A change of the membership may also wait, because a contact can lapse while the peer
// is away.
func (tx txn) obstacle(p feature.Passage) (o feature.Obstacle, err error) {
	former, err := tx.isFormerMember(p.Peer)
	if err != nil || p.Connected && !former {
		return o, err
	}
	state, err := tx.admission(p.Peer)
	if err != nil {
		return o, err
	}
	var id string
	var shares bool
	if _, err := tx.Row(`SELECT id, NOT gone AND state = 'member' FROM room_member JOIN room ON id = room WHERE peer = ?
		ORDER BY 2 DESC, joined_at DESC`, []any{p.Peer}, &id, &shares); err != nil {
		return o, err
	}
	room := Room{}
	if id != "" {
		if room, _, err = tx.room(id); err != nil {
			return o, err
		}
	}
	switch {
	case shares:
		return tx.introductionObstacle(room, p.Peer)
	case p.Type == syncType || p.Type == rosterType || p.Type == leaveType:
		return feature.Obstacle{Reason: reasonEnded, Advice: advice.New(membershipEnded(room, p.Peer)), Waits: state == admission.Admitted}, nil
	case former && state == admission.Admitted:
		peer := p.Peer
		if m, ok := room.Member(peer); ok {
			peer = room.Name + "/" + m.Name
		}
		next := advice.New(membershipEnded(room, p.Peer),
			advice.You.Must("to stay in contact, each of you gives the other a name", "contact", "name", peer, "NAME"))
		return feature.Obstacle{Reason: reasonEnded, Advice: next, Refuses: true}, nil
	}
	revocation, _, err := tx.Store.Revocation(p.Peer)
	if former || state == admission.Stranger && revocation.Automatic {
		next := advice.New(membershipEnded(room, p.Peer)+", so you are not contacts any more",
			advice.You.Must("to write to each other, pair", "pair", "NAME"))
		o = feature.Obstacle{Reason: reasonEnded, Advice: next, Refuses: former}
	}
	return o, err
}

// Namesake returns the present member whose name looks like that of a former member, apart from
// a number. It may be the same person with a new identity.
func (r Room) Namesake(former string) (Member, bool) {
	m, known := r.Member(former)
	if !known || !m.Gone {
		return Member{}, false
	}
	// A longer name, such as mary-jane for mary, belongs to another person.
	if other, found := r.view().Similar(m.Name); found && roomstate.Skeleton(roomstate.WithoutNumber(other.Name)) == roomstate.Skeleton(roomstate.WithoutNumber(m.Name)) {
		return other, true
	}
	return Member{}, false
}

// membershipEnded says why this identity and a peer share no room. last may be the zero Room.
func membershipEnded(last Room, peer string) string {
	switch last.State {
	case "":
		return "you no longer share a room with this peer"
	case Joined:
		text := "this peer is no longer a member of " + last.Name
		if m, found := last.Namesake(peer); found {
			text += " (you may mean " + last.Name + "/" + m.Name + ")"
		}
		return text
	}
	return "you are no longer a member of " + last.Name
}

// introductionObstacle explains why a present member cannot be reached. No pull helps if it has lost
// its data, or if its leave was lost. That is likely only if the introduction is finished or overdue.
func (tx txn) introductionObstacle(room Room, peer string) (feature.Obstacle, error) {
	refused, err := tx.state().IsRefused(peer)
	connected, err2 := tx.isConnected(peer)
	_, wasConnected, err3 := tx.Store.Permit(peer, store.PermitHeld)
	if err := cmp.Or(err, err2, err3); err != nil || refused || connected {
		return feature.Obstacle{}, err
	}
	owner, _ := room.Member(room.Owner)
	own, _ := room.Member(tx.self)
	m, _ := room.Member(peer)
	o := feature.Obstacle{Reason: reasonIntroduction, Waits: true}
	if !wasConnected && tx.Now < max(own.JoinedAt, m.JoinedAt)+introduceAgain {
		who := "this member and you"
		if room.Owner != peer && room.Owner != tx.self {
			who = fmt.Sprintf("this member, the owner %s/%s and you", room.Name, owner.Name)
		}
		o.Advice.Summary = fmt.Sprintf("the introduction in %s is pending; it completes when %s have run ace pull or a listener", room.Name, who)
		return o, nil
	}

	steps, err := tx.stepsForLostMember(room, m)
	o.Advice = advice.New("this member of "+room.Name+" cannot be reached yet",
		advice.You.May("if one of you was away, just keep using ace, which reconnects by itself")).Then(steps...)
	return o, err
}

// stepsForLostMember returns what helps if a member has lost its data, or has left unnoticed.
func (tx txn) stepsForLostMember(room Room, m Member) ([]advice.Step, error) {
	const ifLost = "if the member has lost its data"

	if room.Owner == tx.self {
		return []advice.Step{
			advice.You.May(ifLost+", give it a new link", "room", "invite", room.Name),
			advice.You.May("if it has left, remove it", "room", "remove", room.Name, room.Name+"/"+m.Name),
		}, nil
	}
	if room.Owner != m.ACEID {
		owner, _ := room.Member(room.Owner)
		return []advice.Step{
			advice.Peer.May(ifLost + ", it needs a new link from the owner, " + room.Name + "/" + owner.Name),
			advice.You.May("if it has left, ask the owner to remove it"),
		}, nil
	}

	successor, err := tx.successor(room.ID)
	if err != nil {
		return nil, err
	}
	step := advice.You.May(ifLost+" or has left, carry the room on", "room", "create", "NAME", "--members-of", room.Name)
	if successor != "" {
		step = advice.You.May(ifLost+" or has left, write in the room to which you have moved the members", "send", successor, "TEXT")
	}
	return []advice.Step{step}, nil
}
