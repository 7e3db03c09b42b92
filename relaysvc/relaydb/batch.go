package relaydb

import (
	"context"
	"errors"
	"slices"
)

// ErrSkipped is the outcome of a packet behind a refused one for the same recipient.
var ErrSkipped = errors.New("an earlier packet for the recipient was refused")

// Outcome is the result of [DB.Enqueue] for one packet of a batch.
type Outcome struct {
	Queued bool
	Err    error
}

// EnqueueAll is [DB.Enqueue] for each packet in order, with one commit. After a refusal,
// later packets for that recipient get [ErrSkipped].
func (d *DB) EnqueueAll(ctx context.Context, packets []Packet, room Room) []Outcome {
	if len(packets) == 0 {
		return nil
	}
	outcomes := make([]Outcome, len(packets))
	j := d.writes.job()
	j.batch, j.outcomes, j.room = slices.Clone(packets), outcomes, room
	for i := range j.batch {
		d.checksums.remember(&packets[i])
		j.batch[i].passed = d.clock.at(packets[i].Now)
	}
	if err := d.writes.join(ctx, j); err != nil {
		for i := range outcomes {
			outcomes[i] = Outcome{Err: err}
		}
	}
	d.writes.keep(j)
	return outcomes
}

// enqueueAll is EnqueueAll in a transaction. It returns only failures of the store.
func (t *tx) enqueueAll(packets []Packet, room *Room, outcomes []Outcome) error {
	refused := map[string]bool{}
	for i := range packets {
		p, o := &packets[i], &outcomes[i]
		if refused[p.To] {
			*o = Outcome{Err: ErrSkipped}
		} else if o.Queued, o.Err = t.enqueue(p, room); failed(o.Err) {
			return o.Err
		} else if o.Err != nil {
			refused[p.To] = true
		}
	}
	return nil
}
