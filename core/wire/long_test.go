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

func TestBase64AcrossBlocks(t *testing.T) {
	const size = base64Block / base64Quantum * 3
	for n := size - 3; n <= size+3; n++ {
		data := bytes.Repeat([]byte{0xfb, 0x01}, n)[:n]
		text := EncodeBase64(data)
		if back, err := DecodeBase64(text); text != string(AppendBase64(nil, data)) || err != nil || !bytes.Equal(back, data) {
			t.Errorf("%d bytes do not survive: %v", n, err)
		}
		if _, err := DecodeBase64(text + "AAAA"); (err == nil) != (n%3 == 0) {
			t.Errorf("%d bytes, and more after the padding: %v", n, err)
		}
	}
}
