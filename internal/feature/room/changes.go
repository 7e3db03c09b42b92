package room

import (
	"cmp"

	"github.com/ace-toolkit/ace/internal/feature"
)

// This file records the changes of the membership in the timeline.

// carriedBy returns the transaction for the changes in a control message.
func (tx txn) carriedBy(m feature.Message) txn {
	tx.sentAt = m.SentAt
	return tx
}

// changeTime returns the time of a change whose statement has none: when the message that
// carries it was sent, or now for this identity's own.
func (tx txn) changeTime() int64 { return cmp.Or(tx.sentAt, tx.Now) }

// recordMember adds the changes that lead to m. Call it before m is saved in r. The timeline
// starts with this identity's own join.
func (tx txn) recordMember(r Room, m Member) error {
	own, _ := r.Member(tx.self)
	old, known := r.Member(m.ACEID)
	wasPresent := known && !old.Gone
	joins := !wasPresent && (m.Joined > old.Joined || !m.Gone)
	if m.ACEID == tx.self {
		joins = joins && !m.Gone && (r.Owner != tx.self || known) // the creator of a room does not join it
	} else {
		joins = joins && r.Has(tx.self) && m.Joined > own.Joined
	}
	if joins {
		if err := tx.posts().AddChange(r.ID, Entry{Kind: EntryJoined, Member: m.ACEID, At: m.JoinedAt}); err != nil {
			return err
		}
	}
	if !m.Gone || !wasPresent && !joins {
		return nil
	}
	e := Entry{Kind: EntryGone, Member: m.ACEID, At: tx.changeTime()}
	s, found, err := tx.statement(r.ID, slotDeparture, m.ACEID)
	switch {
	case err != nil:
		return err
	case found && s.Members[0].Joined >= m.Joined:
		e.Kind = s.departureKind()
	case m.ACEID == tx.self: // its own leave has a statement
		e.Kind = EntryRemoved
	default: // the roster's number is its time
		e.At = min(e.At, r.version.Number/1000)
	}
	return tx.posts().AddChange(r.ID, e)
}

func (s statement) departureKind() EntryKind {
	if s.Kind == kindLeave {
		return EntryLeft
	}
	return EntryRemoved
}

// explainDeparture records why a member is gone, if a roster has shown that before the statement arrived.
func (tx txn) explainDeparture(r Room, s statement) error {
	if m, _ := r.Member(s.Members[0].ACEID); !m.Gone || m.Joined != s.Members[0].Joined {
		return nil
	}
	return tx.posts().ExplainDeparture(r.ID, s.Members[0].ACEID, s.departureKind())
}

// recordOwner adds a change of the owner. Call it before r is saved.
func (tx txn) recordOwner(r Room) error {
	changed, err := tx.Exists("SELECT 1 FROM room WHERE id = ? AND state = 'member' AND owner <> ?", r.ID, r.Owner)
	if err != nil || !changed {
		return err
	}
	return tx.posts().AddChange(r.ID, Entry{Kind: EntryOwner, Member: r.Owner, At: tx.changeTime()})
}
