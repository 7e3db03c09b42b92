// Package keystore stores the keys of an ACE identity in files that only their
// owner can read, optionally encrypted with a passphrase.
//
// Library API: this package is meant for programs that use ace as a library.
//
// # Getting started
//
// Call [Create] once to generate an identity, and [Open] on later runs.
// [Store.Unlock] loads the keys that an endpoint needs: pass its Identity and
// Vault as Identity and VaultKey in [github.com/ace-toolkit/ace/core.Config].
// Call [Unlocked.Destroy] after closing the endpoint.
//
// # Keys and files
//
// Each identity has its own folder, with mode 0700 and files of mode 0600:
//
//   - kel.json is the key event log, the public, signed history of the keys.
//     Its events are icp (inception), dlg (new signing key) and rot (new root).
//   - root.key holds the root key, which signs log events.
//   - agent.key holds all that a running endpoint needs: the signing key, which
//     signs messages and expires, and the vault key, which encrypts secrets in
//     the endpoint's store.
//
// The next root is the recovery key. It can replace the root, even a stolen one,
// so it must be stored separately (01#rotation-and-recovery). Its file is outside
// the folder, at a path that the owner chooses, and is never part of a backup.
// [NewNextRoot] makes one on another machine, so that only its digest comes here.
//
// Key files are JSON text. With a passphrase, the keys are encrypted with
// AES-256-GCM under a key derived by scrypt, whose parameters are in the file.
// A UTF-8 byte order mark, CRLF line endings and blank lines are ignored.
// A byte order mark at the start of a passphrase is ignored too, but files that
// an earlier release encrypted with the mark still open with it.
//
// # Replacing keys
//
//   - [Store.Delegate] replaces the signing key, for example before it expires.
//   - [Store.Rotate] uses the next root to replace the root, the next root and
//     the signing key.
//   - [Store.Recover] does the same and discards events signed by a stolen root.
//   - [CreateRecovered] rebuilds a lost folder from the next root and the log.
//
// This package makes no network requests. After replacing keys, unlock the store
// again, open a new endpoint and publish the new log.
//
// # Backups
//
// [Store.Backup] writes an encrypted binary file, [ReadBackup] verifies one, and
// [Restore] recreates the identity from it. [Store.Export], [DecodeExport] and [Import]
// exchange an identity with the official ACE SDKs.
//
// # Common parameters
//
// now is the current time in Unix seconds. command describes the caller to other
// processes that find a lock busy. A nil passphrase means no encryption; an empty,
// non-nil one cannot be set. A reference such as 01#pinning names a chapter and
// section of the ACE specification.
//
// # Concurrency and crashes
//
// Several goroutines and processes may use the same [Store]. Key changes hold a
// file lock and fail immediately with lock_busy if it is taken. They are atomic:
// a crash leaves either the old log and keys or the new ones. After a change to
// the log, keys unlocked earlier refuse to sign, with [ErrReplaced].
//
// # Errors
//
// Errors carry a [fault.Code], which errors.Is matches:
//
//   - identity_unavailable: a key is missing, cannot be decrypted, or does not
//     match the log.
//   - storage_failed: a file cannot be read or written, is malformed, or is
//     accessible to other users.
//   - lock_busy: another process is changing the identity.
//   - kel_conflict: a recovery or restore conflicts with a known log.
//   - invalid_argument: an argument is invalid.
package keystore
