package relaydb

import "github.com/ace-toolkit/ace/relaysvc/packetlog"

// replay reconciles the database with the packet log when the store is opened.
// It restores entries that the database lost and removes entries whose packets
// the log lost. No accepted packet is lost, because a send is answered only
// after the log is synced.
func (t *tx) replay() (err error) {
	var synced int64
	if _, err := t.row("SELECT synced FROM relay", nil, &synced); err != nil {
		return err
	}
	if err := t.begin.Run(); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = t.rollback.Run()
		}
	}()
	dropped, err := t.log.Recover(synced, t.replayOne)
	if err != nil {
		return err
	}
	if err := t.dropBeyond(t.log.Synced()); err != nil {
		return err
	}
	if t.log.Synced() != synced || dropped > 0 {
		if _, err := t.exec("UPDATE relay SET synced = ?", t.log.Synced()); err != nil {
			return err
		}
	}
	if err := t.commit.Run(); err != nil {
		return err
	}
	t.forget()
	return nil
}

const (
	selectTwin = "identity = ? AND sender = ? AND digest = ? AND size = ?"
	replayed   = `
INSERT INTO entries (identity, generation, seq, stranger, expires_at, network, sender, size, digest, place)
VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`
	countReplayed = `
UPDATE queues SET last_seq = ?, entries = entries + ?, bytes = bytes + ?, strangers = strangers + ?, stranger_bytes = stranger_bytes + ?
WHERE identity = ?`
	chargeReplayed = `
INSERT INTO networks (network, queued) SELECT network, ? FROM identities WHERE id = ?
ON CONFLICT DO UPDATE SET queued = queued + excluded.queued`
)

// replayOne queues a packet from the log unless its queue has already used that
// sequence number. It erases a packet whose batch had other operations. Such a
// batch is answered only after its commit is synced, so the sender got no
// response. The packet may also depend on a lost operation, such as a
// registration.
func (t *tx) replayOne(r packetlog.Record) error {
	s, err := parseMetadata(r.Said)
	if err != nil {
		return err
	}
	var last int64
	ok, err := t.row("SELECT last_seq FROM queues WHERE identity = ?", []any{s.identity}, &last)
	if err != nil || ok && s.seq <= last {
		return err
	}
	if !ok || !s.alone {
		_, err := t.exec("INSERT OR IGNORE INTO erasures (place, size) VALUES (?, ?)", r.Place, r.Size+metadataSize)
		return err
	}
	// Remove an identical entry, which had expired when this packet arrived.
	if err := t.remove(selectTwin, s.identity, s.sender, s.digest[:], r.Size); err != nil {
		return err
	}
	var network any
	if s.stranger {
		network = string(s.network)
	}
	if _, err := t.exec(replayed, s.identity, s.generation, s.seq, s.stranger, s.expires, network, s.sender, r.Size, s.digest[:], r.Place); err != nil {
		return err
	}
	stranger := int64(boolean(s.stranger))
	if _, err := t.exec(countReplayed, s.seq, 1-stranger, (1-stranger)*r.Size, stranger, stranger*r.Size, s.identity); err != nil {
		return err
	}
	_, err = t.exec(chargeReplayed, r.Size, s.identity)
	return err
}

// dropBeyond removes the entries that point past the end of the log.
func (t *tx) dropBeyond(end int64) error {
	if err := t.remove("place >= ?", end); err != nil {
		return err
	}
	_, err := t.exec("DELETE FROM erasures WHERE place >= ?", end)
	return err
}
