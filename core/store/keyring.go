package store

import (
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/suite"
)

// keyringSize limits the cached private keys. It covers the descriptor's and a
// few peer prekeys in concurrent use.
const keyringSize = 16

// keyring is an LRU cache of expanded private keys, because expanding one costs
// as much as using it. A key is also destroyed when this process deletes its row
// or closes the store. Callers read the row first, so a key that another process
// deleted is not used.
type keyring struct {
	mu   sync.Mutex // held while a key is in use, so that it is not destroyed
	keys []ringKey  // most recently used last
}

type ringKey struct {
	id  string
	key *suite.DecapsulationKey
}

// UsePrekey calls use with a prekey's private key, which is valid only during
// the call. It returns use's error unchanged. Code: storage_failed if the key is
// missing or its seed cannot be decrypted.
func (tx *Tx) UsePrekey(id string, use func(*suite.DecapsulationKey) error) error {
	ring := &tx.store.keys
	if !tx.writes {
		// The key may have been deleted since this snapshot, so do not cache it.
		key, err := tx.expandPrekey(id)
		if err != nil {
			return err
		}
		defer key.Destroy()
		return use(key)
	}
	ring.mu.Lock()
	defer ring.mu.Unlock()
	key := ring.take(id)
	if key == nil {
		var err error
		if key, err = tx.expandPrekey(id); err != nil {
			return err
		}
	}
	ring.put(id, key)
	return use(key)
}

func (tx *Tx) expandPrekey(id string) (*suite.DecapsulationKey, error) {
	found, err := rows(tx, tx.scanPrekey, "SELECT id, peer, slot, public_key, sealed, at FROM prekey WHERE id = ?", id)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fault.New(fault.StorageFailed, "prekey %s is missing", id)
	}
	defer found[0].Seed.Destroy()
	return suite.NewDecapsulationKey(found[0].Seed), nil
}

func (r *keyring) find(id string) int {
	return slices.IndexFunc(r.keys, func(k ringKey) bool { return k.id == id })
}

// take removes and returns a key, or returns nil.
func (r *keyring) take(id string) *suite.DecapsulationKey {
	i := r.find(id)
	if i < 0 {
		return nil
	}
	key := r.keys[i].key
	r.keys = slices.Delete(r.keys, i, i+1)
	return key
}

func (r *keyring) put(id string, key *suite.DecapsulationKey) {
	r.keys = append(r.keys, ringKey{id, key})
	if len(r.keys) > keyringSize {
		r.keys[0].key.Destroy()
		r.keys = slices.Delete(r.keys, 0, 1)
	}
}

// forget destroys the keys whose rows are gone.
func (r *keyring) forget(ids []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		if key := r.take(id); key != nil {
			key.Destroy()
		}
	}
}

func (r *keyring) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.keys {
		k.key.Destroy()
	}
	r.keys = nil
}
