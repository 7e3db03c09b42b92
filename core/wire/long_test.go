package wire

import (
	"bytes"
	"encoding/base64"
	"math/rand/v2"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestPlainPrefixAgreesWithIsPlain(t *testing.T) {
	testsize.Long(t)
	for _, filler := range []byte{'a', ' ', '#', 0xff, 0xa2} {
		for i := range 6 * 40 {
			at := i/40*plainBlock*2/3 + i%40 // in each kind of block
			if i/40 == 1 {
				at = plainBlock - 20 + i%40
			}
			for c := range 256 {
				text := bytes.Repeat([]byte{filler}, 3*plainBlock+plainBlock/2)
				text[at] = byte(c)
				want := at
				if isPlain(byte(c)) {
					want = len(text)
				}
				if got := plainPrefix(string(text)); got != want {
					t.Fatalf("%#x at %d among %#x: %d, want %d", c, at, filler, got, want)
				}
			}
		}
	}
}

// The vector code accepts and produces what the standard library does, for every length and
// for every byte at every place.
func TestBase64AgreesWithTheStandardLibrary(t *testing.T) {
	data := make([]byte, 200)
	rand.NewChaCha8([32]byte{}).Read(data)
	decode := func(text []byte) {
		want, err := base64.StdEncoding.DecodeString(string(text))
		valid := err == nil && base64.StdEncoding.EncodeToString(want) == string(text)
		if got, err := DecodeBase64(string(text)); (err == nil) != valid || valid && !bytes.Equal(got, want) {
			t.Fatalf("%q decodes to %x, %v", text, got, err)
		}
	}
	for n := range len(data) {
		text := base64.StdEncoding.EncodeToString(data[:n])
		if EncodeBase64(data[:n]) != text || string(AppendBase64([]byte("x"), data[:n])) != "x"+text {
			t.Fatalf("%d bytes encode to %s", n, EncodeBase64(data[:n]))
		}
		for end := range len(text) + 1 {
			decode([]byte(text[:end]))
		}
		decode([]byte(text + text))
	}
	for at := range Base64Len(100) {
		for c := range 256 {
			text := base64.StdEncoding.AppendEncode(nil, data[:100])
			text[at] = byte(c)
			decode(text)
		}
	}
}
