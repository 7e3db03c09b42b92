package keystore

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const (
	plainPassphrase  = "secret"
	markedPassphrase = "\ufeffsecret"
	utf16Passphrase  = "\xff\xfes\x00e\x00c\x00r\x00e\x00t\x00\r\x00"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// encryptBoth returns a key file and a backup container. If verbatim is set, it
// encrypts with the passphrase's exact bytes, as earlier releases did.
func encryptBoth(t *testing.T, passphrase string, verbatim bool) (*keyFile, []byte) {
	t.Helper()
	aceID, seed := wire.ACEID(strings.Repeat("0", 64)), suite.NewSeed()
	text, err := sealKeyFile(kindRoot, aceID, []byte(passphrase), seed)
	noError(t, err)
	k, err := decodeKeyFile(text, rootFile, kindRoot)
	noError(t, err)
	var backup bytes.Buffer
	w, err := newContainer(&backup, containerHead{kind: kindBackup, aceID: aceID, cost: newCost()}, []byte(passphrase))
	noError(t, err)
	if verbatim {
		key, err := k.cost.derive([]byte(passphrase), k.salt)
		noError(t, err)
		k.sealed, err = suite.Seal(key, seed.Expose(), k.head)
		noError(t, err)
		head, err := decodeHead(backup.Bytes(), kindBackup)
		noError(t, err)
		w.key, err = head.cost.derive([]byte(passphrase), head.salt)
		noError(t, err)
	}
	_, err = w.Write(make([]byte, chunkBytes+1)) // two chunks
	noError(t, err)
	noError(t, w.Close())
	return k, backup.Bytes()
}

func TestPassphraseWithByteOrderMark(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, c := range []struct {
		name, encrypt, decrypt string
		verbatim, opens        bool
	}{
		{"mark added later", plainPassphrase, markedPassphrase, false, true},
		{"mark removed later", markedPassphrase, plainPassphrase, false, true},
		{"saved as UTF-16", plainPassphrase, utf16Passphrase, false, true},
		{"earlier release", markedPassphrase, markedPassphrase, true, true},
		{"earlier release, UTF-16", utf16Passphrase, utf16Passphrase, true, true},
		{"wrong", plainPassphrase, "\ufeffother", false, false},
	} {
		k, backup := encryptBoth(t, c.encrypt, c.verbatim)
		if _, err := k.open([]byte(c.decrypt), 1); (err == nil) != c.opens {
			t.Errorf("%s: key file: %v", c.name, err)
		}
		r, err := openContainer(bytes.NewReader(backup), kindBackup, []byte(c.decrypt))
		if err == nil {
			_, err = io.Copy(io.Discard, r)
		}
		if (err == nil) != c.opens {
			t.Errorf("%s: backup: %v", c.name, err)
		}
	}
}
