package store

import (
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/transfer"
)

// fileType is the type of a file's message.
const fileType = "ace-toolkit:file:1"

// FilesToSend returns the outgoing files that have not ended, oldest first.
func (tx *Tx) FilesToSend() ([]File, error) {
	return rows(tx, tx.scanFile, selectFile+"WHERE outgoing = 1 AND state IN ('open', 'posted', 'cancelling') ORDER BY +rowid")
}

// FilePeers returns the recipients of the outgoing files that have not ended.
func (tx *Tx) FilePeers() ([]string, error) {
	return rows(tx, scanText, `SELECT peer FROM file_route WHERE EXISTS
		(SELECT 1 FROM file WHERE peer = file_route.peer AND outgoing = 1 AND state IN ('open', 'posted', 'cancelling'))`)
}

func scanText(r scanner) (text string, err error) { return text, r.Scan(&text) }

const isPending = " AND EXISTS (SELECT 1 FROM outbox o WHERE o.message_id = file.message_id AND o.state = 'pending') "

// NextFiles returns up to limit files to a peer that have unsent parts, are smaller than
// below and need no approval. Files of one part come first, and then the oldest.
func (tx *Tx) NextFiles(peer string, below int64, limit int) ([]File, error) {
	return rows(tx, tx.scanFile, selectFile+"INDEXED BY file_of_peer WHERE peer = ? AND outgoing = 1 AND state = 'open' AND +way = 'parts' AND size < ?"+isPending+
		"ORDER BY size > 786432, rowid LIMIT ?", peer, below, limit)
}

// FilesInState returns up to limit outgoing files to a peer in one state.
func (tx *Tx) FilesInState(peer, state string, limit int) ([]File, error) {
	return rows(tx, tx.scanFile, selectFile+"INDEXED BY file_of_peer WHERE peer = ? AND outgoing = 1 AND state = ? LIMIT ?", peer, state, limit)
}

// NewestOpenFile returns the ID of the last file to a peer that has unsent parts and
// needs no approval, or "".
func (tx *Tx) NewestOpenFile(peer string) (id string, err error) {
	_, err = tx.get("SELECT message_id FROM file INDEXED BY file_of_peer WHERE peer = ? AND outgoing = 1 AND state = 'open' AND +way = 'parts'"+isPending+
		"ORDER BY rowid DESC LIMIT 1", []any{peer}, &id)
	return id, err
}

// DueFileMessages returns up to limit messages of files to a peer whose attempt is due at
// now. The first attempt is due once all parts are posted.
func (tx *Tx) DueFileMessages(peer string, now int64, limit int) ([]string, error) {
	return rows(tx, scanText, `SELECT message_id FROM outbox WHERE state = 'pending' AND next_attempt_at <= ? AND +peer = ? AND type = '`+fileType+
		`' AND NOT `+awaitsParts+` ORDER BY +seq LIMIT ?`, now, peer, limit)
}

// awaitsParts matches the outbox entry of a file that has had no attempt and still has
// unsent parts. Only the transfer attempts it, so its lifetime does not start while it
// waits behind other files.
const awaitsParts = `(attempts = 0 AND type = '` + fileType + `' AND EXISTS
	(SELECT 1 FROM file WHERE file.message_id = outbox.message_id AND file.peer = outbox.peer AND outgoing = 1 AND file.state = 'open'))`

// RenewFileMessages starts the lifetime of the attempted files to a peer again at now,
// unless it has started within the last hour.
func (tx *Tx) RenewFileMessages(peer string, now int64) error {
	return tx.run(`UPDATE outbox SET first_attempt_at = ?2 WHERE state = 'pending' AND attempts > 0 AND first_attempt_at <= ?2 - 3600
		AND +peer = ?1 AND type = '`+fileType+"'", peer, now)
}

// ExtendFileDeadlines moves the deadlines of the files to a peer to lifetime from now, but
// no further than longest from their creation. It leaves a file that was given less than
// lifetime.
func (tx *Tx) ExtendFileDeadlines(peer string, lifetime, longest, now int64) error {
	return tx.run(`UPDATE outbox SET deadline = min(?4 + ?2, created_at + ?3) WHERE state = 'pending' AND deadline <> 0
		AND deadline <= ?4 + ?2 - 3600 AND deadline > ?4 AND deadline - created_at >= ?2 AND deadline < created_at + ?3
		AND +peer = ?1 AND type = '`+fileType+"'", peer, lifetime, longest, now)
}

// syncFile keeps a saved outbox entry and its file consistent. The message counts as
// relayed only once all parts are, and its outcome ends the transfer.
func (tx *Tx) syncFile(e OutboxEntry) error {
	switch {
	case e.Type != fileType || e.State == PendingApproval:
		return nil
	case e.State == Pending:
		return tx.run(`UPDATE outbox SET relay = '' WHERE message_id = ?1 AND relay <> '' AND EXISTS
			(SELECT 1 FROM file WHERE message_id = ?1 AND +outgoing = 1 AND +state = 'open')`, e.MessageID)
	case e.State == Expired && e.Abandoned && e.Relay == "": // see [Tx.CancelExpiredFile] for a relayed one
		return tx.stopFile(e.MessageID)
	case e.State == Expired, e.Reason == "approval_expired": // the owner can still retry or approve it
		return tx.endFile(e.MessageID, transfer.TimedOut)
	}
	return tx.endFile(e.MessageID, transfer.Settled)
}

// stopFile ends a transfer from the sender's side. A recipient that cannot have seen the
// file is not told.
func (tx *Tx) stopFile(id string) error {
	seen, err := tx.get(`SELECT 1 FROM outbox WHERE message_id = ?1 AND attempts > 0
		UNION ALL SELECT 1 FROM file WHERE message_id = ?1 AND +outgoing = 1 AND (parts > 0 OR state = 'cancelling')
		UNION ALL SELECT 1 FROM file_flight WHERE file_id = ?1`, []any{id}, new(int))
	switch {
	case err != nil:
		return err
	case seen:
		return tx.endFile(id, transfer.Stopped)
	}
	return tx.endFile(id, transfer.Settled)
}

// FileNotified ends a cancelled file, after its recipient was told or need not be.
func (tx *Tx) FileNotified(id string) error {
	if err := tx.endFile(id, transfer.Notified); err != nil {
		return err
	}
	if queued, err := tx.get("SELECT 1 FROM outbox WHERE message_id = ?", []any{id}, new(int)); err != nil || queued {
		return err
	}
	return tx.forgetFile(id)
}

func (tx *Tx) sentFileState(id string) (state string, found bool, err error) {
	found, err = tx.get("SELECT state FROM file WHERE message_id = ? AND +outgoing = 1", []any{id}, &state)
	return state, found, err
}

// isKeptPost matches a delivered copy of a post of at most 3 MiB, which is the most that an agent's
// tool returns. It keeps its content, so that this identity's agents can read what the members got.
const isKeptPost = `(size <= 3145728 AND EXISTS (SELECT 1 FROM room_copy AS c CROSS JOIN outbox AS o USING (message_id)
	WHERE c.message_id = file.message_id AND +o.state = 'delivered'))`

// endFile applies an event, and releases the content if the file no longer needs it.
func (tx *Tx) endFile(id string, event transfer.Event) error {
	state, found, err := tx.sentFileState(id)
	if next := transfer.Next(state, event); err == nil && found && next != state {
		if err := tx.run("UPDATE file SET state = ?, blob = iif(? OR "+isKeptPost+", blob, '') WHERE message_id = ? AND +outgoing = 1", next, transfer.HasCopy(next), id); err != nil {
			return err
		}
		return tx.run("DELETE FROM file_flight WHERE file_id = ?", id)
	}
	return err
}

// deleteOutgoing deletes an outbox entry. If it is an unfinished file, that is cancelled. A
// relayed one is cancelled only with withdraw.
func (tx *Tx) deleteOutgoing(seq int64, withdraw bool) error {
	var id, relay string
	isFile, err := tx.get("SELECT message_id, relay FROM outbox WHERE seq = ? AND type = '"+fileType+"'", []any{seq}, &id, &relay)
	if isFile && (withdraw || relay == "") {
		err = tx.stopFile(id)
	}
	if err == nil {
		err = tx.removeEntry(seq)
	}
	return err
}

// forgetFile deletes an outgoing file whose message is gone, unless its state must outlive that.
func (tx *Tx) forgetFile(id string) error {
	state, _, err := tx.sentFileState(id)
	if err != nil || transfer.OutlivesMessage(state) {
		return err
	}
	if err := tx.run("DELETE FROM file WHERE message_id = ? AND +outgoing = 1", id); err != nil {
		return err
	}
	return tx.run("DELETE FROM file_flight WHERE file_id = ?", id)
}

// FileRoute is what the outgoing files to one peer share.
type FileRoute struct {
	Peer     string
	PostedAt int64  // when a part or a sync was last accepted
	HeardAt  int64  // when the peer last answered a packet of a file
	SyncFile string // the file for which a sync is due, or ""
	// WindowPackets and WindowBytes limit the unconfirmed parts. They are 0 unless the
	// relay reports its room.
	WindowPackets, WindowBytes int64
	// LimitedRelay is a relay at which a part of LimitedBytes was too large, or "".
	LimitedRelay string
	LimitedBytes int64
}

func (r *FileRoute) fields() []any {
	return []any{&r.PostedAt, &r.HeardAt, &r.SyncFile, &r.WindowPackets, &r.WindowBytes, &r.LimitedRelay, &r.LimitedBytes}
}

// FileRoute returns the route to a peer, which is zero apart from Peer if it is new.
func (tx *Tx) FileRoute(peer string) (FileRoute, error) {
	r := FileRoute{Peer: peer}
	_, err := tx.get(`SELECT posted_at, heard_at, sync_file, window_packets, window_bytes, limited_relay, limited_bytes
		FROM file_route WHERE peer = ?`, []any{peer}, r.fields()...)
	return r, err
}

// LimitedFileRoutes returns the routes on which a file waits because its parts are too
// large. Only Peer and the limit are set.
func (tx *Tx) LimitedFileRoutes() ([]FileRoute, error) {
	return rows(tx, func(s scanner) (r FileRoute, err error) { return r, s.Scan(&r.Peer, &r.LimitedRelay, &r.LimitedBytes) },
		`SELECT peer, limited_relay, limited_bytes FROM file_route WHERE limited_relay <> '' AND EXISTS
		(SELECT 1 FROM file WHERE peer = file_route.peer AND outgoing = 1 AND state = 'open' AND size >= limited_bytes)`)
}

// SaveFileRoute adds or updates a route.
func (tx *Tx) SaveFileRoute(r FileRoute) error {
	return tx.run("INSERT OR REPLACE INTO file_route VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
		r.Peer, r.PostedAt, r.HeardAt, r.SyncFile, r.WindowPackets, r.WindowBytes, r.LimitedRelay, r.LimitedBytes)
}

// Flight is a packet of an outgoing file that awaits its receipt.
type Flight struct {
	Seq                     int64
	MessageID, FileID, Peer string
	Part                    int64  // SyncPart for a sync
	Packets, Bytes          int64  // its load at a relay
	Relay                   string // that accepted it; "" for a link
	Posting                 bool   // no route has accepted it yet
}

// SyncPart is the Part of a [Flight] that carries no data.
const SyncPart = -1

const selectFlight = "SELECT seq, message_id, file_id, peer, part, packets, bytes, relay, claimed_by <> '' FROM file_flight "

func scanFlight(r scanner) (f Flight, err error) {
	return f, r.Scan(&f.Seq, &f.MessageID, &f.FileID, &f.Peer, &f.Part, &f.Packets, &f.Bytes, &f.Relay, &f.Posting)
}

// Flights returns the packets to a peer that await a receipt, oldest first.
func (tx *Tx) Flights(peer string) ([]Flight, error) {
	return rows(tx, scanFlight, selectFlight+"WHERE peer = ? ORDER BY seq", peer)
}

// FileFlights is [Tx.Flights] for one file.
func (tx *Tx) FileFlights(fileID string) ([]Flight, error) {
	return rows(tx, scanFlight, selectFlight+"WHERE file_id = ? ORDER BY seq", fileID)
}

// Flight returns a packet to a peer that awaits its receipt, and whether there is one.
func (tx *Tx) Flight(peer, messageID string) (Flight, bool, error) {
	return firstRow(rows(tx, scanFlight, selectFlight+"WHERE message_id = ? AND +peer = ?", messageID, peer))
}

// NewestFlight is [Tx.Flight] for the last packet to a peer.
func (tx *Tx) NewestFlight(peer string) (Flight, bool, error) {
	return firstRow(rows(tx, scanFlight, selectFlight+"WHERE seq = (SELECT max(seq) FROM file_flight WHERE peer = ?)", peer))
}

func firstRow[T any](found []T, err error) (first T, ok bool, _ error) {
	if len(found) == 0 {
		return first, false, err
	}
	return found[0], true, err
}

// FlightLoad returns what the unconfirmed packets to a peer occupy at its relay.
func (tx *Tx) FlightLoad(peer string) (packets, bytes int64, err error) {
	_, err = tx.get("SELECT coalesce(sum(packets), 0), coalesce(sum(bytes), 0) FROM file_flight WHERE peer = ?", []any{peer}, &packets, &bytes)
	return packets, bytes, err
}

// PostedLoad is [Tx.FlightLoad] without the packets that are still being posted.
func (tx *Tx) PostedLoad(peer string) (packets, bytes int64, err error) {
	_, err = tx.get("SELECT coalesce(sum(packets), 0), coalesce(sum(bytes), 0) FROM file_flight WHERE peer = ? AND claimed_by = ''", []any{peer}, &packets, &bytes)
	return packets, bytes, err
}

// FlightRelays returns the relays that have accepted unconfirmed packets to a peer.
func (tx *Tx) FlightRelays(peer string) ([]string, error) {
	return rows(tx, scanText, "SELECT DISTINCT relay FROM file_flight WHERE peer = ? AND relay <> ''", peer)
}

// SyncInFlight reports whether a sync to a peer awaits its receipt.
func (tx *Tx) SyncInFlight(peer string) (bool, error) {
	return tx.get("SELECT 1 FROM file_flight INDEXED BY file_flight_sync WHERE peer = ? AND part < 0", []any{peer}, new(int))
}

// AddFlight records a packet that is about to be sent.
func (tx *Tx) AddFlight(f Flight) error { return tx.addFlight(f, "") }

// ClaimFlight is [Tx.AddFlight] for a packet that this open store posts by until, and
// then reports with [Tx.FlightPosted] or [Tx.DeleteFlight].
func (tx *Tx) ClaimFlight(f Flight, until int64) error { return tx.addFlight(f, tx.claimName(until)) }

func (tx *Tx) addFlight(f Flight, claimedBy string) error {
	return tx.run("INSERT INTO file_flight (message_id, file_id, peer, part, packets, bytes, relay, claimed_by) VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
		f.MessageID, f.FileID, f.Peer, f.Part, f.Packets, f.Bytes, f.Relay, claimedBy)
}

// FlightPosted records that a relay, or a link if relay is "", has accepted a packet.
func (tx *Tx) FlightPosted(messageID, relay string) error {
	return tx.run("UPDATE file_flight SET relay = ?, claimed_by = '' WHERE message_id = ?", relay, messageID)
}

// ReleaseFlights deletes the flights to a peer whose claims have ended at now, so that
// their parts are unsent again. It reports whether a process is still posting any.
func (tx *Tx) ReleaseFlights(peer string, now int64) (posting bool, err error) {
	claims, err := rows(tx, scanText, "SELECT DISTINCT claimed_by FROM file_flight INDEXED BY file_flight_claimed WHERE peer = ? AND claimed_by <> ''", peer)
	for _, by := range claims {
		if !tx.claimEnded(by, now) {
			posting = true
		} else if err == nil {
			err = tx.run("DELETE FROM file_flight WHERE peer = ? AND claimed_by = ?", peer, by)
		}
	}
	return posting, err
}

// DeleteFlight forgets a packet that was answered or lost.
func (tx *Tx) DeleteFlight(messageID string) error {
	return tx.run("DELETE FROM file_flight WHERE message_id = ?", messageID)
}

// Unsent returns the parts of an outgoing file that are neither confirmed nor among its
// flights.
func (f *File) Unsent(flights []Flight) (parts []int64) {
	inFlight := make(map[int64]bool, len(flights))
	for _, flight := range flights {
		inFlight[flight.Part] = true
	}
	for part := range filepart.Count(f.Size) {
		if !f.Has(part) && !inFlight[part] {
			parts = append(parts, part)
		}
	}
	return parts
}
