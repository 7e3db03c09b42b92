package relaydb

import (
	"crypto/sha256"
	"testing"
)

func TestChecksumsDetectDamage(t *testing.T) {
	var sums checksums
	raw := make([]byte, checksummedSize)
	digest := sha256.Sum256(raw)
	for _, state := range []string{"unknown", "remembered"} {
		if !sums.intact(raw, digest) {
			t.Errorf("%s: an intact packet counts as damaged", state)
		}
		raw[99] ^= 1
		if sums.intact(raw, digest) {
			t.Errorf("%s: a changed bit is not noticed", state)
		}
		raw[99] ^= 1
		sums.remember(&Packet{Raw: raw, Digest: digest[:]})
	}
}
