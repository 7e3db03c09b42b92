package wire

import (
	"bytes"
	"testing"
)

func TestPlainPrefixAgreesWithIsPlain(t *testing.T) {
	for _, filler := range []byte{'a', ' ', '#', 0xff, 0xa2} {
		for at := range 17 {
			for c := range 256 {
				text := bytes.Repeat([]byte{filler}, 20)
				text[at] = byte(c)
				want := at
				if isPlain(byte(c)) {
					want = len(text)
				}
				if got := plainPrefix(string(text)); got != want {
					t.Fatalf("%q: %d, want %d", text, got, want)
				}
			}
		}
	}
}
