package room

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/roster"
)

// Members become contacts of each other without opening a card. Each issues a permit unless
// it has the other's already. Another member forwards it, and the other connects with it
// (05#invitations). There may be no member that reaches both. After a first offer has failed,
// they therefore also look each other up, and seal their permits into their descriptors.

const (
	// introduceAgain is the time between two offers of a permit to the same member.
	introduceAgain = 3 * day
	// extraForwarders is how many members besides the owner get a repeated offer.
	extraForwarders = 2
	// connectAgain is the time between two attempts to use a forwarded permit.
	connectAgain = 10
)

// Connection says whether this identity can write to a member.
type Connection string

// The values of a [Connection].
const (
	Connected   Connection = "connected"
	Introducing Connection = "introducing" // posts wait in the outbox
	Refused     Connection = "refused"     // the user has blocked or revoked the member
)

// Status is what this identity knows of another member.
type Status struct {
	Connection Connection
	// Reported says that the member has the roster, and that this identity has forwarded its
	// permits. Only the owner learns that.
	Reported bool
}

// Statuses returns the status of each other present member, by ACE ID.
func (r Rooms) Statuses(ctx context.Context, room Room) (all map[string]Status, err error) {
	err = r.view(ctx, func(tx txn) error {
		all = map[string]Status{}
		for _, m := range room.Present() {
			if m.ACEID == tx.self {
				continue
			}
			s := Status{Connection: Introducing}
			connected, err := tx.isConnected(m.ACEID)
			refused, err2 := tx.state().IsRefused(m.ACEID)
			_, err3 := tx.Row("SELECT reported FROM room_member WHERE room = ? AND peer = ?", []any{room.ID, m.ACEID}, &s.Reported)
			if err := cmp.Or(err, err2, err3); err != nil {
				return err
			}
			if connected {
				s.Connection = Connected
			} else if refused {
				s.Connection = Refused
			}
			all[m.ACEID] = s
		}
		return nil
	})
	return all, err
}

func (tx txn) admission(peer string) (admission.State, error) {
	row, _, err := tx.Store.Contact(peer, tx.Now)
	return admission.State(row.State), err
}

func (tx txn) isConnected(peer string) (bool, error) {
	if state, err := tx.admission(peer); err != nil || state != admission.Admitted {
		return false, err
	}
	return tx.Contacts().HoldsPermit(peer)
}

// sharesRoom reports whether this identity and a peer are both members of some room.
func (tx txn) sharesRoom(peer string) (bool, error) {
	return tx.Exists("SELECT 1 FROM room_member JOIN room ON id = room WHERE peer = ? AND NOT gone AND state = 'member'", peer)
}

// admit admits a member unless the user refuses it, and reports whether it is admitted.
func (tx txn) admit(peer string) (bool, error) {
	state, err := tx.admission(peer)
	if err != nil || state == admission.Admitted {
		return err == nil, err
	}
	if refused, err := tx.state().IsRefused(peer); err != nil || refused {
		return false, err
	}
	if err := tx.Contacts().Admit(peer); err != nil {
		return true, err
	}
	return true, tx.markAdmitted(peer)
}

// introduce offers a permit to each member that is due one. This identity's own row is due
// once, so that the owner gets a report even if there is nobody to introduce. It returns the
// members that an earlier offer has not reached.
func (tx txn) introduce() (overdue []Member, err error) {
	voided, err := tx.Contacts().LackPermits() // a new signing key voids the earlier offers
	for i := 0; err == nil && i < len(voided); i++ {
		err = tx.Run("UPDATE room_member SET introduce_at = ? WHERE peer = ? AND +introduce_at > 0", tx.Now, voided[i])
	}
	if err != nil {
		return nil, err
	}
	ids, err := tx.Texts("SELECT DISTINCT +room FROM room_member WHERE introduce_at > 0 AND introduce_at <= ?", tx.Now)
	for i := 0; err == nil && i < len(ids); i++ {
		var room Room
		var more []Member
		if room, _, err = tx.room(ids[i]); err == nil {
			more, err = tx.introduceIn(room)
		}
		overdue = append(overdue, more...)
	}
	if err != nil {
		return nil, err
	}
	return overdue, nil
}

func (tx txn) introduceIn(room Room) (overdue []Member, err error) {
	due, err := tx.Texts("SELECT peer FROM room_member WHERE room = ? AND introduce_at > 0 AND introduce_at <= ?", room.ID, tx.Now)
	if err != nil {
		return nil, err
	}
	body := report{Room: room.ID, Number: room.number}
	for _, peer := range due[:min(len(due), MaxMembers)] {
		next := int64(0)
		if m, _ := room.Member(peer); room.State == Joined && !m.Gone && peer != tx.self {
			offers := len(body.Permits)
			_, offered, err := tx.Store.Permit(peer, store.PermitIssued)
			if err == nil {
				next, err = tx.offerPermit(&body, peer)
			}
			if err != nil {
				return nil, err
			}
			if offered && len(body.Permits) > offers {
				overdue = append(overdue, m)
			}
		} else if untold, err := tx.awaitsNotice(room.ID, peer); err != nil {
			return nil, err
		} else if untold {
			next, overdue = tx.Now+introduceAgain, append(overdue, m)
		}
		if err := tx.Run("UPDATE room_member SET introduce_at = ? WHERE room = ? AND peer = ?", next, room.ID, peer); err != nil {
			return nil, err
		}
	}
	if room.State != Joined || len(body.Permits) == 0 && !slices.Contains(due, tx.self) {
		return overdue, nil
	}
	forwarders, err := tx.forwarders(room, len(overdue) > 0)
	for i := 0; err == nil && i < len(forwarders); i++ {
		_, err = tx.queue().Send(forwarders[i], reportType, body)
	}
	return overdue, err
}

// awaitsNotice reports whether the notice of a departure waits for an introduction. The peer still takes
// both sides for members, so it seals a permit, which a lookup finds.
func (tx txn) awaitsNotice(room, peer string) (bool, error) {
	if hasTask, err := tx.queue().HasState(room, peer); err != nil || !hasTask {
		return false, err
	}
	connected, err := tx.isConnected(peer)
	refused, err2 := tx.state().IsRefused(peer)
	return !connected && !refused, cmp.Or(err, err2)
}

// unreached returns the admitted members from whom no permit has ever arrived.
func (tx txn) unreached() (peers []string, err error) {
	waiting, err := tx.Texts(`SELECT DISTINCT +peer FROM room_member AS m CROSS JOIN room ON id = room
		WHERE introduce_at > 0 AND NOT gone AND +state = 'member'
		AND NOT EXISTS (SELECT 1 FROM permit AS p WHERE p.peer = m.peer AND direction = 'held')`)
	if err != nil {
		return nil, err
	}
	for _, peer := range waiting {
		state, err := tx.admission(peer)
		if err != nil {
			return nil, err
		}
		if state == admission.Admitted {
			peers = append(peers, peer)
		}
	}
	return peers, nil
}

// offerPermit adds a permit for a member to a report if one is needed, and returns when to
// look at the member again, or 0. Once connected, members resume like other contacts.
func (tx txn) offerPermit(body *report, peer string) (next int64, err error) {
	if connected, err := tx.isConnected(peer); err != nil || connected {
		return 0, err
	}
	if admitted, err := tx.admit(peer); err != nil || !admitted {
		return tx.Now + introduceAgain, err
	}
	text, err := tx.Contacts().IssuePermit(peer)
	body.Permits = append(body.Permits, permit{peer, string(text)})
	return tx.Now + introduceAgain, err
}

// forwarders returns the members that are to forward permits. The owner gets the first offer. If
// it cannot be reached, or the offer is repeated, other members get it too. They take turns,
// because any of them may be away.
func (tx txn) forwarders(room Room, repeated bool) (chosen []string, err error) {
	var others []string
	for _, m := range room.Present() {
		if connected, err := tx.isConnected(m.ACEID); err != nil {
			return nil, err
		} else if connected && m.ACEID == room.Owner && !repeated {
			return []string{m.ACEID}, nil
		} else if connected && m.ACEID != room.Owner {
			others = append(others, m.ACEID)
		}
	}
	if room.Owner != tx.self && room.Has(room.Owner) {
		chosen = append(chosen, room.Owner)
	}
	first := int(tx.Now / introduceAgain * extraForwarders)
	for i := range min(len(others), extraForwarders) {
		chosen = append(chosen, others[(first+i)%len(others)])
	}
	return chosen, nil
}

// onReport admits an invited contact, forwards a member's permits and compares the states.
func (tx txn) onReport(from string, body report) error {
	room, _, err := tx.room(body.Room)
	_, known := room.Member(from)
	switch {
	case err != nil:
		return err
	case body.Name != "" && !room.Has(from):
		return tx.onAccepted(room, from, body.Name)
	case room.State != Joined || !known:
		return nil
	}
	if err := tx.compare(room, from, body.Number); err != nil || !room.Has(from) {
		return err
	}
	for _, p := range body.Permits {
		switch {
		case p.ACEID == tx.self:
			err = tx.onPermit(from, forwarded{room.ID, permit{from, p.Permit}})
		case room.Has(p.ACEID) && p.ACEID != from:
			err = tx.forwardPermit(room, p.ACEID, permit{from, p.Permit})
		}
		if err != nil {
			return err
		}
	}
	return tx.Run("UPDATE room_member SET reported = 1 WHERE room = ? AND peer = ?", room.ID, from)
}

// forwardPermit brings a member a permit. If the owner is not the forwarder, it may be away, so
// the member also gets the roster that lists the issuer.
func (tx txn) forwardPermit(room Room, subject string, p permit) error {
	if _, err := tx.queue().Send(subject, permitType, forwarded{room.ID, p}); err != nil || room.Owner == tx.self {
		return err
	}
	return tx.apply(room.ID, roster.Compare{With: subject, IfOther: true})
}

// onPermit stores a forwarded permit. The roster that lists its issuer may still be on its way.
func (tx txn) onPermit(from string, body forwarded) error {
	room, _, err := tx.room(body.Room)
	if err != nil || room.State != Joined || !room.Has(from) || !wire.IsACEID(body.ACEID) {
		return err
	}
	return tx.Run(`INSERT OR REPLACE INTO room_permit SELECT ?1, ?2, ?3, ?4, ?5, ?5
		WHERE (SELECT count(*) FROM room_permit WHERE room = ?1 AND forwarder = ?2) < ?6`,
		room.ID, from, body.ACEID, []byte(body.Permit), tx.Now, int64(2*MaxMembers))
}

// storedPermit is a forwarded permit whose issuer is on the roster.
type storedPermit struct {
	room, forwarder, issuer, relay string
	text                           []byte
}

// connect uses the forwarded permits that are due.
func (r Rooms) connect(ctx context.Context) error {
	var due []storedPermit
	if err := r.update(ctx, func(tx txn) (err error) { due, err = tx.reservePermits(); return err }); err != nil {
		return err
	}
	failures := make([]error, len(due))
	roomstate.Concurrently(len(due), func(i int) { failures[i] = r.connectWith(ctx, due[i]) })
	return errors.Join(failures...)
}

// usablePermit matches a permit that is due, and whose issuer is a member.
const usablePermit = `try_at <= ?1 AND EXISTS (SELECT 1 FROM room_member m JOIN room r ON r.id = m.room
	WHERE m.room = room_permit.room AND peer = issuer AND NOT gone AND state = 'member')`

// reservePermits returns the permits to use now, and postpones them for other processes.
func (tx txn) reservePermits() (due []storedPermit, err error) {
	if err := tx.Run("DELETE FROM room_permit WHERE try_at <= ? AND stored_at <= ?", tx.Now, tx.Now-wire.MaxPermitLifetime); err != nil {
		return nil, err
	}
	var p storedPermit
	err = tx.Rows("SELECT room, forwarder, issuer, (SELECT relay FROM room_member m WHERE m.room = room_permit.room AND peer = issuer), permit FROM room_permit WHERE "+usablePermit,
		[]any{tx.Now}, func() error { due, p.text = append(due, p), nil; return nil }, &p.room, &p.forwarder, &p.issuer, &p.relay, &p.text)
	if err != nil {
		return due, err
	}
	return due, tx.Run("UPDATE room_permit SET try_at = ?2 WHERE "+usablePermit, tx.Now, tx.Now+connectAgain)
}

// connectWith looks up a permit's issuer and asks it for contact. The permit is kept while
// the issuer is away. After a failed request, upkeep repeats it as a permit refresh.
func (r Rooms) connectWith(ctx context.Context, p storedPermit) error {
	// The roster's relay is remote input, so the policy for peers' addresses applies.
	if err := r.Endpoint.FeatureHost().Find(ctx, p.relay, p.issuer); err != nil {
		if fault.CodeOf(err).Retryable() {
			return err
		}
		return nil
	}
	var held bool
	err := r.update(ctx, func(tx txn) (err error) {
		if held, err = tx.admit(p.issuer); err == nil && held {
			err = tx.Contacts().HoldPermit(p.issuer, p.text)
		}
		if errors.Is(err, fault.InvalidAuthorization) { // its issuer offers another
			held, err = false, nil
		}
		if err != nil {
			return err
		}
		return tx.Run("DELETE FROM room_permit WHERE room = ? AND forwarder = ? AND issuer = ? AND permit = ?", p.room, p.forwarder, p.issuer, p.text)
	})
	if err == nil && held {
		err = r.Endpoint.FeatureHost().Connect(ctx, p.issuer)
	}
	return err
}
