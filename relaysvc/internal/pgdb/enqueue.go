package pgdb

import (
	"bytes"
	"context"

	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// Conditions on an identity i. isOpen is followed by the time and ")".
const (
	isActive = "i.registered AND NOT i.suspended"
	isOpen   = `EXISTS (SELECT FROM cards c JOIN descriptors d USING (identity)
  WHERE identity = i.id AND c.bundle IS NOT NULL AND c.kel_end = i.kel_end AND c.open
    AND d.agent IS NOT NULL AND d.kel_end = i.kel_end AND d.expires_at > `
)

const selectRecipient = `
SELECT i.kel_end, EXISTS (SELECT FROM entries WHERE identity = i.id AND sender = $3 AND digest = $4 AND expires_at > $5),
  ` + isOpen + `$5), s.total, s.of_network
FROM identities i, LATERAL (
  SELECT count(*) AS total, count(*) FILTER (WHERE network = $6) AS of_network
  FROM entries WHERE identity = i.id AND stranger AND expires_at > $5) s
WHERE i.ace_id = $1 AND ` + isActive + ` AND NOT EXISTS (SELECT FROM blocks WHERE identity = i.id AND peer = $2 AND blocked)`

func recipientArgs(p *relaydb.Packet) []any {
	return []any{p.To, p.From, storerule.AppendSenderKey(nil, p.From), p.Digest, p.Now, p.Network}
}

func recipientFields(r *relaydb.Recipient) []any {
	return []any{&r.KELEnd, &r.Queued, &r.Open, &r.Strangers, &r.OfNetwork}
}

// Recipient is [relaydb.DB.Recipient].
func (d *DB) Recipient(ctx context.Context, p relaydb.Packet) (r relaydb.Recipient, err error) {
	ok, err := d.read(ctx, selectRecipient, recipientArgs(&p), recipientFields(&r)...)
	if err != nil || !r.Queued {
		return r, orRefuse(ok, err, relaydb.Unreachable)
	}
	// The sender is told that a duplicate is stored. It can be visible before the
	// standby has it, so confirm it with a commit that waits for the standby.
	err = d.write(ctx, func(t *tx) error {
		if _, err := t.lock(p.To, relaydb.Unreachable); err != nil {
			return err
		}
		ok, err := t.row(selectRecipient, recipientArgs(&p), recipientFields(&r)...)
		return orRefuse(ok, err, relaydb.Unreachable)
	})
	return r, err
}

// queue is a locked queue during one batch.
type queue struct {
	owner
	used, quota storerule.Usage            // of the packets with a permit
	shares      map[string]storerule.Usage // stored entries by sender, read when needed
	accepted    []*job                     // not written yet
}

// batch decides about packets in order. Accepted packets count against the limits
// of later ones, and are written together at the end.
type batch struct {
	*tx
	networks map[string]int64 // queued bytes before this transaction
}

// enqueue sets the outcome of each job.
func (t *tx) enqueue(jobs []*job) error {
	b := batch{tx: t, networks: map[string]int64{}}
	if err := b.load(jobs); err != nil {
		return err
	}
	var accepted []*job
	for _, j := range jobs {
		if j.after != nil && j.after.err != nil {
			j.err = relaydb.ErrSkipped
			continue
		}
		err := b.decide(j)
		if _, refused := err.(relaydb.Refusal); err != nil && !refused {
			return err
		}
		j.err = err
		if j.seq != 0 {
			accepted = append(accepted, j)
		}
	}
	if len(accepted) > 0 {
		b.insert(accepted)
	}
	return nil
}

// load locks the recipients and reads what most decisions need, in one round trip.
func (b batch) load(jobs []*job) error {
	var to, from []string
	var senders, digests [][]byte
	for _, j := range jobs {
		j.queue, j.twin, j.seq = nil, nil, 0
		to, from, senders, digests = append(to, j.To), append(from, j.From), append(senders, j.sender), append(digests, j.Digest)
	}
	locked := map[int64]*queue{}
	var q queue
	b.each(`
SELECT identity FROM queues WHERE identity = ANY (ARRAY(SELECT id FROM identities WHERE ace_id = ANY ($1)))
ORDER BY identity FOR NO KEY UPDATE`, []any{to}, []any{&q.id}, func() { locked[q.id] = &queue{} })
	var n int
	var twin *int64
	// OFFSET 0 keeps the planner from joining whole tables instead of using their keys.
	b.each(`
SELECT p.n, r.* FROM unnest($1::text[], $2::text[], $3::bytea[], $4::bytea[]) WITH ORDINALITY p (recipient, peer, sender, digest, n),
LATERAL (
  SELECT i.id, i.kel_end, i.network, q.last_seq, q.entries, q.bytes, coalesce(u.entries, 0), coalesce(u.bytes, 0),
    (SELECT expires_at FROM entries e WHERE e.identity = i.id AND e.sender = p.sender AND e.digest = p.digest)
  FROM identities i JOIN queues q ON q.identity = i.id LEFT JOIN quotas u ON u.identity = i.id
  WHERE i.ace_id = p.recipient AND `+isActive+`
    AND (SELECT blocked FROM blocks k WHERE k.identity = i.id AND k.peer = p.peer) IS NOT TRUE OFFSET 0) r`,
		[]any{to, from, senders, digests},
		[]any{&n, &q.id, &q.KELEnd, &q.network, &q.lastSeq, &q.used.Entries, &q.used.Bytes, &q.quota.Entries, &q.quota.Bytes, &twin},
		func() {
			if shared := locked[q.id]; shared != nil { // otherwise it registered after the lock
				*shared = q
				jobs[n-1].queue, jobs[n-1].twin = shared, twin
			}
		})
	var network string
	var queued int64
	b.each(`
SELECT network, sum(bytes)::bigint FROM network_queued
WHERE network = ANY (ARRAY(SELECT DISTINCT network FROM identities WHERE ace_id = ANY ($1))) GROUP BY network`,
		[]any{to}, []any{&network, &queued}, func() { b.networks[network] = queued })
	return b.flush()
}

// decide is 07#send steps 2 to 5 for one packet.
func (b batch) decide(j *job) (err error) {
	q, size := j.queue, int64(len(j.Raw))
	if q == nil {
		return relaydb.Unreachable
	}
	switch j.KELEnd {
	case "":
		err = b.checkAllowance(j)
	case q.KELEnd:
		err = b.checkRoom(j)
	default:
		err = relaydb.Changed
	}
	// A duplicate overrides those refusals (07#send step 3).
	if _, refused := err.(relaydb.Refusal); (err == nil || refused) && j.isDuplicate() {
		return nil
	}
	if err != nil {
		return err
	}
	if storerule.OverBudget(b.networks[q.network]+b.queued[q.network], size, j.room.NetworkQueued) {
		return relaydb.OverBudget
	}
	if j.twin != nil { // it has expired
		if _, err := b.evict(q, "AND sender = $2 AND digest = $3", j.sender, j.Digest); err != nil {
			return err
		}
	}
	q.lastSeq++
	j.seq, q.accepted = q.lastSeq, append(q.accepted, j)
	b.queued[q.network] += size
	if j.KELEnd != "" {
		q.used.Entries++
		q.used.Bytes += size
		return b.reportLeft(j)
	}
	return nil
}

// reportLeft sets j.Left after its packet was accepted.
func (b batch) reportLeft(j *job) (err error) {
	if j.Left == nil {
		return nil
	}
	q := j.queue
	share := q.used
	if storerule.CountShare(share, int64(len(j.Raw)), j.shareLimit()) {
		share, err = b.share(j)
	}
	*j.Left = storerule.LeftIn(q.used, j.queueLimit(), share, j.shareLimit(), b.networks[q.network]+b.queued[q.network], j.room.NetworkQueued)
	return err
}

func (j *job) queueLimit() storerule.Usage {
	return storerule.QueueLimit(storerule.Usage{Entries: j.room.Entries, Bytes: j.room.Bytes}, j.queue.quota)
}

func (j *job) shareLimit() storerule.Usage {
	return storerule.Usage{Entries: j.room.SenderEntries, Bytes: j.room.SenderBytes}
}

func (j *job) isDuplicate() bool {
	for _, earlier := range j.queue.accepted {
		if earlier.From == j.From && bytes.Equal(earlier.Digest, j.Digest) {
			return true
		}
	}
	return j.twin != nil && *j.twin > j.Now
}

// checkAllowance is 07#send step 5.
func (b batch) checkAllowance(j *job) error {
	var r relaydb.Recipient
	_, err := b.row(selectRecipient, recipientArgs(&j.Packet), recipientFields(&r)...)
	if err := orRefuse(r.Open, err, relaydb.Unreachable); err != nil {
		return err
	}
	for _, earlier := range j.queue.accepted {
		if earlier.KELEnd != "" {
			continue
		}
		r.Strangers++
		if earlier.Network == j.Network {
			r.OfNetwork++
		}
	}
	if storerule.AllowanceFull(r.Strangers, r.OfNetwork, j.room.Strangers, j.room.PerNetwork) {
		return relaydb.Full
	}
	return nil
}

// checkRoom is 07#send step 4. Expired entries are deleted before it refuses.
func (b batch) checkRoom(j *job) error {
	full, err := b.isFull(j)
	if err != nil || !full {
		return err
	}
	// Entries expire in about stream order, so only the head of the queue is searched.
	freed, err := b.evict(j.queue, `AND expires_at <= $2 AND (generation, seq) IN (
  SELECT generation, seq FROM entries WHERE identity = $1 ORDER BY generation, seq LIMIT 64)`, j.expiry)
	if err == nil && freed {
		full, err = b.isFull(j)
	}
	return orRefuse(!full, err, relaydb.Full)
}

func (b batch) isFull(j *job) (bool, error) {
	q, size := j.queue, int64(len(j.Raw))
	if storerule.QueueFull(q.used, size, j.queueLimit()) {
		return true, nil
	}
	if !storerule.ShareFull(q.used, size, j.shareLimit()) {
		return false, nil
	}
	share, err := b.share(j)
	return storerule.ShareFull(share, size, j.shareLimit()), err
}

// share returns what the sender of j has in the queue, including this batch.
func (b batch) share(j *job) (storerule.Usage, error) {
	q := j.queue
	share, known := q.shares[j.From]
	if !known {
		if _, err := b.row("SELECT count(*), coalesce(sum(size), 0)::bigint FROM entries WHERE identity = $1 AND sender = $2",
			[]any{q.id, j.sender}, &share.Entries, &share.Bytes); err != nil {
			return share, err
		}
		if q.shares == nil {
			q.shares = map[string]storerule.Usage{}
		}
		q.shares[j.From] = share
	}
	for _, earlier := range q.accepted {
		if earlier.From == j.From {
			share.Entries++
			share.Bytes += int64(len(earlier.Raw))
		}
	}
	return share, nil
}

// evict removes stored entries during a batch and reports whether there were any.
func (b batch) evict(q *queue, match string, args ...any) (bool, error) {
	gone, err := b.remove(&q.owner, match, args...)
	if err != nil || gone.count() == 0 {
		return false, err
	}
	q.used.Entries -= gone.permitted.Entries
	q.used.Bytes -= gone.permitted.Bytes
	q.shares = nil
	return true, nil
}

// insert writes the accepted packets and their totals.
func (b batch) insert(jobs []*job) {
	var ids, seqs, expires []int64
	var networks []*string // nil for a packet with a permit
	var senders, digests, packets [][]byte
	for _, j := range jobs {
		var network *string
		if j.KELEnd == "" {
			network = &j.Network
		}
		ids, seqs, expires, networks = append(ids, j.queue.id), append(seqs, j.seq), append(expires, j.Expires), append(networks, network)
		senders, digests, packets = append(senders, j.sender), append(digests, j.Digest), append(packets, j.Raw)
	}
	b.exec(`
WITH added AS (
  INSERT INTO entries (identity, seq, expires_at, network, sender, digest, packet, generation, stranger, size)
  SELECT p.*, $8::bigint, network IS NOT NULL, length(packet)
  FROM unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::text[], $5::bytea[], $6::bytea[], $7::bytea[])
    p (identity, seq, expires_at, network, sender, digest, packet)
  RETURNING identity, seq, stranger, size)
UPDATE queues q SET last_seq = a.seq, entries = q.entries + a.entries, bytes = q.bytes + a.bytes,
  strangers = q.strangers + a.strangers, stranger_bytes = q.stranger_bytes + a.stranger_bytes
FROM (SELECT identity, max(seq) AS seq, `+sumEntries+` FROM added GROUP BY identity) a
WHERE q.identity = a.identity AND q.identity = ANY ($1)`, ids, seqs, expires, networks, senders, digests, packets, b.generation)
}
