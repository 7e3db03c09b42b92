package pgdb

import (
	"cmp"

	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// The sizes that are charged to the network of an identity i (07#registration).
const (
	kelSize        = "coalesce((SELECT length(log) FROM kels WHERE identity = i.id), 0)"
	descriptorSize = "coalesce((SELECT length(agent) FROM descriptors WHERE identity = i.id), 0)"
	cardSize       = "coalesce((SELECT length(bundle) FROM cards WHERE identity = i.id), 0)"
	wakeSize       = "coalesce((SELECT octet_length(gateway || token) FROM wakes WHERE identity = i.id), 0)"
	documentsSize  = kelSize + " + " + descriptorSize + " + " + cardSize + " + " + wakeSize
)

func (t *tx) size(o *owner, expression string) (size int64, err error) {
	_, err = t.row("SELECT "+expression+" FROM identities i WHERE id = $1", []any{o.id}, &size)
	return size, err
}

// replace charges for a document of the given size in place of the stored one.
// Refusal: OverBudget.
func (t *tx) replace(o *owner, stored string, size int, budget int64) error {
	before, err := t.size(o, stored)
	if err != nil {
		return err
	}
	return t.charge(o, int64(size)-before, budget)
}

// settle charges an identity for what is left after deletions.
func (t *tx) settle(o *owner) error {
	size, err := t.size(o, documentsSize)
	if err != nil {
		return err
	}
	return t.charge(o, storerule.HorizonBytes+size-o.stored, 0)
}

func (t *tx) charge(o *owner, delta, budget int64) error {
	if delta == 0 {
		return nil
	}
	if err := t.chargeNetwork(o.network, delta, budget); err != nil {
		return err
	}
	o.stored += delta
	t.exec("UPDATE identities SET stored = $2 WHERE id = $1", o.id, o.stored)
	return nil
}

// move charges an unregistered identity, with the KEL of r, to the network of r.
func (t *tx) move(o *owner, r relaydb.Registration) error {
	t.exec("SELECT FROM networks WHERE network IN ($1, $2) ORDER BY network FOR UPDATE", o.network, r.Network)
	before, err := t.size(o, kelSize)
	if err != nil {
		return err
	}
	stored := o.stored - before + int64(len(r.KEL))
	if err := t.chargeNetwork(r.Network, stored, r.Budget); err != nil {
		return err
	}
	t.exec("UPDATE identities SET network = $2, stored = $3 WHERE id = $1", o.id, r.Network, stored)
	return t.chargeNetwork(o.network, -o.stored, 0)
}

// chargeNetwork adds delta to a network's stored bytes. If it refuses with
// OverBudget, it has changed nothing.
func (t *tx) chargeNetwork(network string, delta, budget int64) error {
	var stored int64
	if _, err := t.row(`
INSERT INTO networks AS n (network, stored) VALUES ($1, $2)
ON CONFLICT (network) DO UPDATE SET stored = n.stored + excluded.stored RETURNING stored`, []any{network, delta}, &stored); err != nil {
		return err
	}
	if storerule.OverBudget(stored-delta, delta, budget) {
		return cmp.Or[error](t.chargeNetwork(network, -delta, 0), relaydb.OverBudget)
	}
	if stored == 0 { // its last identity has left
		t.exec("DELETE FROM networks WHERE network = $1", network)
		t.exec("DELETE FROM network_queued WHERE network = $1", network)
	}
	return nil
}
