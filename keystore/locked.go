package keystore

import (
	"path/filepath"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
)

// RecoverLocked is [Store.Recover] for keys whose passphrase is lost. r.Passphrase only
// encrypts the new keys. The vault key is new, so it cannot decrypt what the endpoint has
// stored. r.Files runs last before the change is saved, and should set that data aside.
func (s *Store) RecoverLocked(r Rotation, seen *kel.State, now int64) (*kel.State, error) {
	r.newVault = true
	return s.Recover(r, seen, now)
}

// CopyKeys copies the log and the agent's key file into the folder dir, where they open
// the endpoint's data with their passphrase. It leaves out the root key. The caller holds
// the lock.
//
// Codes: storage_failed.
func (s *Store) CopyKeys(dir string) error {
	for _, name := range []string{logFile, agentFile} {
		text, err := ownerfile.Read(filepath.Join(s.dir, name), wire.MaxPublishedAgentBytes)
		if err == nil {
			err = ownerfile.Create(filepath.Join(dir, name), text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
