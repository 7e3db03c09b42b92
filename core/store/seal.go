package store

import (
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// ErrDamaged is wrapped, with code storage_failed, in the Damaged field of a row
// that cannot be decrypted. The row was altered, copied from another row, or
// sealed under another vault key.
var ErrDamaged = errors.New("cannot be decrypted with the vault key")

// The tables with sealed bodies, by their names in the schema.
const (
	messageTable = "message"
	outboxTable  = "outbox"
	requestTable = "request"

	withheldTable = "withheld"
	draftTable    = "draft"
	pairingTable  = "pairing"

	featureTables = "feature" // the tables of all features share one key
)

// bodyKeys holds the keys that seal message content, one subkey of the vault key
// per table (agentlink-messages, At rest on your node). They are derived when
// the store is opened.
type bodyKeys map[string]*suite.SealKey

func newBodyKeys(vaultKey *suite.Seed) (bodyKeys, error) {
	vault := vaultKey.Expose()
	defer clear(vault)
	keys := bodyKeys{}
	for _, table := range []string{messageTable, outboxTable, requestTable, withheldTable, draftTable, pairingTable, fileTable, featureTables} {
		subkey := suite.Subkey(vault, "ace/store/"+table+"/1")
		key, err := suite.NewSealKey(subkey)
		clear(subkey)
		if err != nil {
			return nil, fault.Wrap(fault.StorageFailed, err)
		}
		keys[table] = key
	}
	return keys, nil
}

// sealBody encrypts a body and binds it to its table, peer and message ID. The
// ID is "" if the table has none.
func (tx *Tx) sealBody(table, peer, messageID string, body []byte) []byte {
	return tx.store.bodies[table].Seal(body, wire.EncodePayload(table, peer, messageID))
}

// openBody decrypts the result of sealBody in place. Its error names the row.
// Callers store it in the row's Damaged field and continue with other rows.
func (tx *Tx) openBody(table, peer, messageID string, sealed []byte) (body []byte, damaged error) {
	body, err := tx.store.bodies[table].Open(sealed, wire.EncodePayload(table, peer, messageID))
	switch {
	case err == nil:
		return body, nil
	case messageID == "":
		return nil, fault.Wrapf(fault.StorageFailed, ErrDamaged, "%s row of %s", table, peer)
	}
	return nil, fault.Wrapf(fault.StorageFailed, ErrDamaged, "%s row %.80q of %s", table, messageID, peer)
}
