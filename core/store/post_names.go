package store

// MemberName returns ROOM/MEMBER for a present or former member of the room with an ID. It
// returns "" if the peer has a petname, or has never been a member.
func (tx *Tx) MemberName(room, peer string) (string, error) {
	var name string
	_, err := tx.get(selectAlias+"AND peer = ?1 AND +room = ?2 AND NOT EXISTS (SELECT 1 FROM petname WHERE petname.peer = ?1)", []any{peer, room}, new(string), &name)
	return name, err
}
