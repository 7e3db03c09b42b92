package store

import "context"

// Keyless is the path of a store that is used without its vault key. Each transaction opens
// a connection of its own, and must not use sealed columns. If the store is missing or not
// yet migrated, the function is not called.
//
// Codes: lock_busy, storage_failed.
type Keyless string

// View runs f in a transaction that only reads.
func (k Keyless) View(ctx context.Context, f func(*Tx) error) error {
	return withoutKey(ctx, string(k), "BEGIN", f)
}

// Update runs f in a transaction that is committed if f succeeds.
func (k Keyless) Update(ctx context.Context, f func(*Tx) error) error {
	return withoutKey(ctx, string(k), "BEGIN IMMEDIATE", f)
}
