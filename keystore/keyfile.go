package keystore

import (
	"bytes"
	"errors"

	"golang.org/x/crypto/scrypt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// keyFileLimit bounds a key file in bytes; a real one has a few hundred.
const keyFileLimit = 16384

// The kinds of key file, by what they hold.
const (
	kindRoot     = "root"      // the root seed
	kindNextRoot = "next-root" // the next root's seed
	kindAgent    = "agent"     // the signing seed, then the vault key
)

// Deriving the key of a new file takes about a third of a second and 128 MiB.
// The minimum and maximum limit the parameters accepted from a file.
const (
	scryptN    = 1 << 17
	scryptR    = 8
	scryptP    = 1
	minScryptN = 1 << 14
	maxScryptN = 1 << 20
	maxScryptR = 16
	maxScryptP = 4
	saltBytes  = 16
)

type cost struct{ n, r, p int }

// newCost is the cost of new files.
func newCost() cost {
	n, r := failpoint.Cost(scryptN, scryptR)
	return cost{n: n, r: r, p: scryptP}
}

// derive turns a passphrase into the 32-byte key of a file.
func (c cost) derive(passphrase, salt []byte) ([]byte, error) {
	return scrypt.Key(passphrase, salt, c.n, c.r, c.p, 32)
}

// ErrPassphrase covers both a wrong passphrase and a damaged file, because
// authenticated decryption cannot distinguish them.
var ErrPassphrase = errors.New("the passphrase is wrong or the key file is damaged")

// noPassphrase is the [ErrPassphrase] of a caller that gave none.
type noPassphrase struct{}

func (noPassphrase) Error() string { return "the key is protected by a passphrase and none was given" }

func (noPassphrase) Unwrap() error { return ErrPassphrase }

// decrypt opens sealed and returns the key that worked, or ErrPassphrase. A
// passphrase with a byte order mark is tried without and then with the mark, because
// earlier releases encrypted with it.
func (c cost) decrypt(passphrase, salt, sealed, authenticated []byte) (plain, key []byte, err error) {
	for _, form := range userinput.Passphrases(passphrase) {
		if key, err = c.derive(form, salt); err != nil {
			return nil, nil, err
		}
		if plain, err = suite.Open(key, sealed, authenticated); err == nil {
			return plain, key, nil
		}
		clear(key)
	}
	return nil, nil, ErrPassphrase
}

func (c cost) object(salt []byte) wire.Value {
	return wire.NewObject(
		wire.M("name", wire.NewString("scrypt")),
		wire.M("n", wire.NewInt(int64(c.n))),
		wire.M("r", wire.NewInt(int64(c.r))),
		wire.M("p", wire.NewInt(int64(c.p))),
		wire.M("salt", wire.NewString(wire.EncodeBase64(salt))),
	)
}

func readCost(r *wire.Reader) (c cost, salt []byte) {
	if name := r.String("name"); name != "scrypt" {
		r.FailMember("name", "unknown derivation %.40q", name)
	}
	c = cost{n: int(r.Int("n")), r: int(r.Int("r")), p: int(r.Int("p"))}
	salt = r.Base64("salt", saltBytes, saltBytes)
	if c.n < minScryptN || c.n > maxScryptN || c.n&(c.n-1) != 0 || c.r < 1 || c.r > maxScryptR || c.p < 1 || c.p > maxScryptP {
		r.Fail("cost is out of range")
	}
	return c, salt
}

// sealKeyFile encodes seeds as a key file. Without a passphrase they are not
// encrypted, and only the file mode protects them.
func sealKeyFile(kind, aceID string, passphrase []byte, seeds ...*suite.Seed) ([]byte, error) {
	return sealOwnedKeyFile(kind, wire.M("aceId", wire.NewString(aceID)), passphrase, seeds...)
}

// sealOwnedKeyFile is sealKeyFile with the member that says whose key it is: aceId, or
// digest for a next root that was made before its identity.
func sealOwnedKeyFile(kind string, owner wire.Member, passphrase []byte, seeds ...*suite.Seed) ([]byte, error) {
	secret := join(seeds)
	defer clear(secret)
	head := wire.NewObject(
		wire.M("ace_key", wire.NewString(kind)),
		wire.M("version", wire.NewInt(1)),
		owner,
	)
	if passphrase == nil {
		return append(head.With("plain", wire.NewString(wire.EncodeBase64(secret))).Canonical(), '\n'), nil
	}
	salt := suite.RandomBytes(saltBytes)
	c := newCost()
	head = head.With("kdf", c.object(salt))
	key, err := c.derive(userinput.Passphrases(passphrase)[0], salt)
	if err != nil {
		return nil, fault.Wrap(fault.IdentityUnavailable, err)
	}
	defer clear(key)
	sealed, err := suite.Seal(key, secret, head.Canonical())
	if err != nil {
		return nil, fault.Wrap(fault.IdentityUnavailable, err)
	}
	return append(head.With("sealed", wire.NewString(wire.EncodeBase64(sealed))).Canonical(), '\n'), nil
}

func join(seeds []*suite.Seed) []byte {
	secret := make([]byte, 0, len(seeds)*suite.SeedBytes)
	for _, s := range seeds {
		b := s.Expose()
		secret = append(secret, b...)
		clear(b)
	}
	return secret
}

// keyFile is a parsed key file that has not been decrypted.
type keyFile struct {
	aceID  string // "" if the file has a digest instead
	digest string
	head   []byte // canonical JSON without the secret; the additional authenticated data
	sealed []byte
	plain  []byte
	cost   cost
	salt   []byte
}

// readKeyFile reads the file and checks that it is of the given kind.
func readKeyFile(path, kind string) (*keyFile, error) {
	text, err := ownerfile.Read(path, keyFileLimit)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	return decodeKeyFile(text, path, kind)
}

// decodeKeyFile parses the text of a key file; name is used in errors. People
// copy these files through editors and password managers, so it accepts a UTF-8
// byte order mark as well as any JSON whitespace. Decryption authenticates the
// canonical form, which neither affects.
func decodeKeyFile(text []byte, name, kind string) (*keyFile, error) {
	label := "key file"
	if kind == kindNextRoot {
		label = "recovery key file"
	}
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	switch {
	case len(bytes.TrimSpace(text)) == 0:
		return nil, fault.New(fault.StorageFailed, "the %s %s is empty: try another copy", label, name)
	case bytes.HasPrefix(text, []byte("\xff\xfe")), bytes.HasPrefix(text, []byte("\xfe\xff")):
		return nil, fault.New(fault.StorageFailed, "the %s %s has a UTF-16 byte order mark: save it as UTF-8", label, name)
	}
	v, err := wire.Parse(text, wire.MaxJSONDepth)
	if err != nil {
		return nil, fault.Wrapf(fault.StorageFailed, err, "%s is damaged or is not a %s", name, label)
	}
	k, err := parseKeyFile(v, kind)
	return k, fault.Wrapf(fault.StorageFailed, err, "%s is not a valid %s", name, label)
}

func parseKeyFile(v wire.Value, kind string) (*keyFile, error) {
	if _, official := v.Get("ace"); official && kind == kindNextRoot {
		return parseOfficialNextRoot(v)
	}
	r := wire.NewReader(v, "key")
	if got := r.String("ace_key"); got != kind {
		r.FailMember("ace_key", "is %.40q, not %q", got, kind)
	}
	if r.Int("version") != 1 {
		r.FailMember("version", "unsupported version; the file may need a newer release of ace")
	}
	k := &keyFile{}
	if kind == kindNextRoot && r.Has("digest") {
		k.digest = readDigest(r)
	} else {
		k.aceID = r.ACEID("aceId")
	}
	if r.Has("plain") {
		k.plain = r.Base64("plain", suite.SeedBytes, 2*suite.SeedBytes)
		return k, r.Close()
	}
	kdf := r.Object("kdf")
	k.cost, k.salt = readCost(kdf)
	_ = kdf.Close() // r.Close reports the same error
	k.sealed = r.Base64("sealed", 1, 4*suite.SeedBytes)
	k.head = v.Without("sealed").Canonical()
	return k, r.Close()
}

func (k *keyFile) encrypted() bool { return k.sealed != nil }

// open returns the count seeds of the file.
func (k *keyFile) open(passphrase []byte, count int) ([]*suite.Seed, error) {
	seeds, fileKey, err := k.openWith(byPassphrase(passphrase), count)
	if fileKey != nil {
		fileKey.Destroy()
	}
	return seeds, err
}

// splitSeeds returns the count seeds in secret, and clears it.
func splitSeeds(secret []byte, count int) ([]*suite.Seed, error) {
	defer clear(secret)
	if len(secret) != count*suite.SeedBytes {
		return nil, fault.New(fault.StorageFailed, "key file holds %d bytes of seeds, not %d", len(secret), count*suite.SeedBytes)
	}
	seeds := make([]*suite.Seed, count)
	for i := range seeds {
		s, err := suite.SeedFromBytes(secret[i*suite.SeedBytes : (i+1)*suite.SeedBytes])
		if err != nil {
			return nil, fault.Wrap(fault.StorageFailed, err)
		}
		seeds[i] = s
	}
	return seeds, nil
}
