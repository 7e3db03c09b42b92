package storerule

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
)

// MaxPlaces limits the identities that one registration code admits.
const MaxPlaces = 100

// Places returns the keys of the first n invitations of the code with a digest. A code for
// several identities has one invitation for each, so the store spends it like any other.
// The first key is the digest itself.
func Places(digest string, n int) []string {
	keys := []string{digest}
	for i := 2; i <= n; i++ {
		sum := sha256.Sum256([]byte("ace/registration/place/" + digest + "/" + strconv.Itoa(i)))
		keys = append(keys, hex.EncodeToString(sum[:]))
	}
	return keys
}
