package room

// membership names a peer in a room.
type membership struct{ room, peer string }

// memberships returns the two columns of a query.
func (tx txn) memberships(query string, args ...any) (all []membership, err error) {
	var m membership
	err = tx.Rows(query, args, func() error { all = append(all, m); return nil }, &m.room, &m.peer)
	return all, err
}

func (tx txn) room(id string) (r Room, found bool, err error) {
	var state string
	found, err = tx.Row("SELECT id, name, title, state, owner, term, number, roster_term, unconfirmed FROM room WHERE id = ? AND state <> 'unknown'", []any{id},
		&r.ID, &r.Name, &r.Title, &state, &r.Owner, &r.version.Term, &r.version.Number, &r.rosterTerm, &r.unconfirmed)
	if err != nil || !found {
		return r, false, err
	}
	r.State = State(state)
	r.Members, err = tx.state().Members(id)
	return r, true, err
}

// saveRoom stores a room without its members.
func (tx txn) saveRoom(r *Room) error {
	if err := tx.recordOwner(*r); err != nil {
		return err
	}
	err := tx.Run(`INSERT INTO room VALUES (?, ?, ?, ?, ?, ?, ?, ?, 0) ON CONFLICT (id) DO UPDATE SET name = excluded.name,
		title = excluded.title, state = excluded.state, owner = excluded.owner, term = excluded.term, number = excluded.number,
		roster_term = excluded.roster_term`,
		r.ID, r.Name, r.Title, string(r.State), r.Owner, r.version.Term, r.version.Number, r.rosterTerm)
	if err != nil {
		return err
	}
	if err := tx.Run("DELETE FROM alias WHERE room = ?", r.ID); err != nil {
		return err
	}
	if err := tx.Run("INSERT INTO alias VALUES (?, ?, 0, ?)", r.Name, Address(r.ID), r.ID); err != nil {
		return err
	}
	return tx.Run(insertAliases, r.ID)
}

// insertAliases gives the members of a room the names ROOM/MEMBER.
const insertAliases = `INSERT OR REPLACE INTO alias SELECT r.name || '/' || m.name, peer, gone OR state <> 'member', id
	FROM room r JOIN room_member m ON m.room = r.id WHERE r.id = ?1`

// saveMember stores a member and puts it into r.
func (tx txn) saveMember(r *Room, m Member) error {
	if err := tx.recordMember(*r, m); err != nil {
		return err
	}
	i := 0
	for i < len(r.Members) && r.Members[i].ACEID != m.ACEID {
		i++
	}
	if i == len(r.Members) {
		r.Members = append(r.Members, m)
	}
	r.Members[i] = m
	err := tx.Run(`INSERT INTO room_member (room, peer, name, relay, joined, joined_at, gone) VALUES (?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT DO UPDATE SET relay = excluded.relay, joined = excluded.joined, joined_at = excluded.joined_at, gone = excluded.gone`,
		r.ID, m.ACEID, m.Name, m.Relay, m.Joined, m.JoinedAt, m.Gone)
	if err != nil {
		return err
	}
	return tx.Run(insertAliases+" AND peer = ?2", r.ID, m.ACEID)
}
