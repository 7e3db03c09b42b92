package pgdb

import (
	"bytes"
	"context"
	"crypto/sha256"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// selectPage reads the registration and a page in one snapshot. An empty page is
// one row with seq 0. Packets beyond the first $8 bytes are null.
const selectPage = `
SELECT coalesce(generation, 0), coalesce(seq, 0), e.digest, CASE WHEN total = size OR total <= $8::bigint THEN packet END,
  coalesce(found, 0), count(seq) OVER (), coalesce(sum(size) OVER (), 0)::bigint
FROM identities i LEFT JOIN LATERAL (
  SELECT *, count(*) OVER () AS found, sum(size) OVER (ORDER BY generation, seq) AS total FROM (
    SELECT generation, seq, size, digest, packet FROM entries
    WHERE identity = i.id AND (generation, seq) > ($3, $4) AND expires_at > $5 ORDER BY generation, seq LIMIT $6) head
) e ON total = size OR total <= $7::bigint
WHERE ace_id = $1 AND registered AND incarnation = $2 ORDER BY generation, seq`

// firstRead limits the packet bytes of a page's first query. A caller may stop at
// the first entry to reserve memory, and the rest would be transferred in vain.
const firstRead = 64 << 10

type position struct{ generation, seq int64 }

// Entries is [relaydb.DB.Entries].
func (d *DB) Entries(ctx context.Context, span relaydb.Span, yield func(relaydb.Entry) bool) (more bool, err error) {
	for limit := int64(firstRead); ; limit = span.Bytes {
		p, err := d.readPage(ctx, span, limit, yield)
		for _, at := range p.corrupt {
			d.quarantine(ctx, span, at)
		}
		// A page with only corrupt packets is not the end of the queue.
		onlyCorrupt := p.more && len(p.corrupt) > 0 && p.yielded.Entries == 0
		if err != nil || !p.cut && !onlyCorrupt {
			return p.more, err
		}
		span.After = storerule.StreamID(p.last.generation, p.last.seq)
		span.Entries -= p.yielded.Entries
		span.Bytes -= p.yielded.Bytes
	}
}

// page is the result of one query for entries.
type page struct {
	last    position
	yielded storerule.Usage
	corrupt []position
	more    bool
	cut     bool // the span continues beyond the bytes that were read
}

func (d *DB) readPage(ctx context.Context, span relaydb.Span, limit int64, yield func(relaydb.Entry) bool) (p page, err error) {
	var at position
	var digest, packet pgtype.DriverBytes
	var found, entries, size int64
	registered := false
	generation, seq := storerule.ParseStreamID(span.After)
	err = d.each(ctx, selectPage, []any{span.ACEID, span.Incarnation, generation, seq, span.Now, span.Entries, span.Bytes, limit},
		[]any{&at.generation, &at.seq, &digest, &packet, &found, &entries, &size}, func() bool {
			registered, p.more = true, found >= span.Entries || entries < found
			if packet == nil {
				p.cut = entries > 0
				return false
			}
			p.last = at
			if sum := sha256.Sum256(packet); !bytes.Equal(sum[:], digest) {
				p.corrupt = append(p.corrupt, at)
				return true
			}
			goOn := yield(relaydb.Entry{
				StreamID: storerule.StreamID(at.generation, at.seq), Packet: packet, Entries: int(entries - p.yielded.Entries), Bytes: size - p.yielded.Bytes,
			})
			p.yielded.Entries++
			p.yielded.Bytes += int64(len(packet))
			p.more = p.more || !goOn
			return goOn
		})
	return p, orRefuse(registered, err, relaydb.Changed)
}

// quarantine takes a corrupt packet out of its queue. If that fails, the next read
// finds it again.
func (d *DB) quarantine(ctx context.Context, span relaydb.Span, p position) {
	const reason, match = "the digest does not match", "AND generation = $2 AND seq = $3"
	d.damaged.Add(1)
	if d.options.Damaged != nil {
		d.options.Damaged(reason)
	}
	_ = d.write(ctx, func(t *tx) error {
		o, err := t.lock(span.ACEID, relaydb.Unknown)
		if err != nil {
			return err
		}
		t.exec("INSERT INTO quarantine SELECT identity, generation, seq, $4, $5, packet FROM entries WHERE identity = $1 "+match,
			o.id, p.generation, p.seq, span.Now, reason)
		_, err = t.remove(o, match, p.generation, p.seq)
		return err
	})
}

// Newest is [relaydb.DB.Newest].
func (d *DB) Newest(ctx context.Context, aceID string, incarnation int64) (string, error) {
	var p position
	ok, err := d.read(ctx, `
SELECT (SELECT generation FROM relay), last_seq FROM identities JOIN queues ON identity = id
WHERE ace_id = $1 AND registered AND incarnation = $2`, []any{aceID, incarnation}, &p.generation, &p.seq)
	if err := orRefuse(ok, err, relaydb.Changed); err != nil {
		return "", err
	}
	return storerule.NewestID(p.generation, p.seq), nil
}

const selectShares = `
SELECT 'ace:sha256:' || encode(sender, 'hex'), count(*), sum(size)::bigint,
  min(expires_at - CASE WHEN stranger THEN $1::bigint ELSE $2::bigint END) AS oldest
FROM entries WHERE identity = (SELECT id FROM identities WHERE ace_id = $3) AND expires_at > $4
GROUP BY sender ORDER BY oldest, min(seq)`

// QueueShares is [relaydb.DB.QueueShares].
func (d *DB) QueueShares(ctx context.Context, aceID string, now int64) ([]relaydb.QueueShare, error) {
	var shares []relaydb.QueueShare
	var s relaydb.QueueShare
	args := []any{int64(wire.ContactRequestTTLSeconds), int64(wire.OfflineWindowSeconds), aceID, now}
	err := d.each(ctx, selectShares, args, []any{&s.Sender, &s.Entries, &s.Bytes, &s.OldestAt}, func() bool {
		shares = append(shares, s)
		return true
	})
	return shares, err
}

// removeBatch is the LIMIT of one step of a long removal.
const removeBatch = 128

// Ack is [relaydb.DB.Ack].
func (d *DB) Ack(ctx context.Context, c relaydb.Caller, through string) error {
	var last position
	var gone removed
	step := func(t *tx, o *owner) (err error) {
		gone, err = t.remove(o, "AND (generation, seq) <= ($2, $3) ORDER BY generation, seq LIMIT $4", last.generation, last.seq, removeBatch)
		return err
	}
	err := d.writeAs(ctx, c, func(t *tx, o *owner) error {
		last.generation, last.seq = storerule.AckLimit(through, t.generation, o.lastSeq)
		return step(t, o)
	})
	for err == nil && gone.count() == removeBatch {
		err = d.writeOwner(context.WithoutCancel(ctx), c.ACEID, step)
	}
	return err
}

// writeOwner runs fn with the lock of an identity. Refusal: Unknown.
func (d *DB) writeOwner(ctx context.Context, aceID string, fn func(*tx, *owner) error) error {
	return d.write(ctx, func(t *tx) error {
		o, err := t.lock(aceID, relaydb.Unknown)
		if err != nil {
			return err
		}
		return fn(t, o)
	})
}

// sumEntries adds up entries as the columns of queues do.
const sumEntries = `
count(*) FILTER (WHERE NOT stranger) AS entries, coalesce(sum(size) FILTER (WHERE NOT stranger), 0)::bigint AS bytes,
count(*) FILTER (WHERE stranger) AS strangers, coalesce(sum(size) FILTER (WHERE stranger), 0)::bigint AS stranger_bytes`

type removed struct{ permitted, strangers storerule.Usage }

func (r removed) count() int64 { return r.permitted.Entries + r.strangers.Entries }

// remove deletes entries of a queue and updates the totals. match continues the
// WHERE clause, and its arguments start at $2.
func (t *tx) remove(o *owner, match string, args ...any) (r removed, err error) {
	_, err = t.row(`
WITH gone AS (DELETE FROM entries WHERE ctid = ANY (ARRAY(SELECT ctid FROM entries WHERE identity = $1 `+match+`)) RETURNING stranger, size)
SELECT `+sumEntries+` FROM gone`, append([]any{o.id}, args...), &r.permitted.Entries, &r.permitted.Bytes, &r.strangers.Entries, &r.strangers.Bytes)
	if err != nil || r.count() == 0 {
		return r, err
	}
	t.exec(`
UPDATE queues SET entries = entries - $2, bytes = bytes - $3, strangers = strangers - $4, stranger_bytes = stranger_bytes - $5
WHERE identity = $1`, o.id, r.permitted.Entries, r.permitted.Bytes, r.strangers.Entries, r.strangers.Bytes)
	t.queued[o.network] -= r.permitted.Bytes + r.strangers.Bytes
	return r, nil
}
