package keystore

import (
	"bytes"
	"errors"
	"io/fs"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/suite"
)

// NextRootInfo returns the identity that a next-root file names and whether the
// file is encrypted. It needs no passphrase. A file of [NewNextRoot] names no
// identity, so aceID is "".
//
// Codes: identity_unavailable if the file does not exist, storage_failed.
func NextRootInfo(path string) (aceID string, encrypted bool, err error) {
	k, err := readNextRoot(path)
	if err != nil {
		return "", false, err
	}
	clear(k.plain)
	return k.aceID, k.encrypted(), nil
}

// NextRoot loads a next-root file (the recovery key) and checks that log commits
// to it. The caller must destroy the seed.
//
// Codes: identity_unavailable, storage_failed.
func NextRoot(path string, log *kel.State, passphrase []byte) (*suite.Seed, error) {
	k, err := readNextRoot(path)
	if err != nil {
		return nil, err
	}
	if k.aceID != "" && k.aceID != log.ACEID() {
		clear(k.plain)
		return nil, fault.New(fault.IdentityUnavailable, "%s is the recovery key of another identity, %s", path, k.aceID)
	}
	seeds, err := k.open(passphrase, 1)
	if err != nil {
		return nil, err
	}
	if err := checkNextRoot(path, log, seeds[0]); err != nil {
		seeds[0].Destroy()
		return nil, err
	}
	return seeds[0], nil
}

// readNextRoot accepts any mode, because the file is often on a USB stick.
func readNextRoot(path string) (*keyFile, error) {
	text, err := ownerfile.ReadAnyMode(path, keyFileLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fault.Wrap(fault.IdentityUnavailable, err)
	}
	if err != nil {
		return nil, err
	}
	defer clear(text)

	return decodeKeyFile(text, path, kindNextRoot)
}

// checkNextRoot checks that log commits to seed. Its error distinguishes a key
// that was already used from an unrelated one.
func checkNextRoot(path string, log *kel.State, seed *suite.Seed) error {
	if commitment(seed) == log.Next() {
		return nil
	}
	key := publicKey(seed)
	for _, e := range log.Events() {
		if e.Type != kel.Delegation && bytes.Equal(e.Key, key) {
			return fault.New(fault.IdentityUnavailable, "%s was already used (for key change %d): use the newest recovery key", path, e.Seq)
		}
	}
	return fault.New(fault.IdentityUnavailable, "%s is not the current recovery key of this identity", path)
}
