package filekind

import (
	"bytes"
	"errors"
	"image"
	"image/gif"
	"image/jpeg"
	"image/png"
	"strings"
	"testing"
)

// samples returns a small image for each media type.
func samples(t testing.TB) map[string][]byte {
	picture := image.NewGray(image.Rect(0, 0, 16, 16))
	var p, j, g bytes.Buffer
	if err := errors.Join(png.Encode(&p, picture), jpeg.Encode(&j, picture, nil), gif.Encode(&g, picture, nil)); err != nil {
		t.Fatal(err)
	}
	return map[string][]byte{
		"image/png":  p.Bytes(),
		"image/jpeg": j.Bytes(),
		"image/gif":  g.Bytes(),
		"image/webp": []byte("RIFF\x1a\x00\x00\x00WEBPVP8L\x0d\x00\x00\x00\x2f\x00\x00\x00\x10\x07\x10\x11\x11\x88\x88\xfe\x07\x00"),
	}
}

func TestOnlyAWholeImageDecodes(t *testing.T) {
	for want, content := range samples(t) {
		if got, err := Image(content); got != want {
			t.Errorf("%s is %q: %v", want, got, err)
		}
		if _, err := Image(content[:len(content)-6]); !errors.Is(err, errUndecodable) {
			t.Errorf("%s without its end: %v", want, err)
		}
	}
}

func TestPixelLimits(t *testing.T) {
	for size, header := range map[string]string{"8192 x 1": "\x00\x20\x01\x00", "4096 x 4096": "\x00\x10\x00\x10"} {
		_, err := Image([]byte("GIF89a" + header + "\x00\x00\x00;"))
		if err == nil || !strings.Contains(err.Error(), size) {
			t.Errorf("%s: %v", size, err)
		}
	}
}

func FuzzImage(f *testing.F) {
	known := samples(f)
	for _, content := range known {
		f.Add(content)
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		if mediaType, err := Image(content); err == nil && known[mediaType] == nil {
			t.Errorf("the media type is %q", mediaType)
		}
	})
}
