// Package filekind tells from its content whether a file can be shown as a text or as an image.
// A file's name and its stated type do not count, because its sender chose them.
package filekind

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	_ "image/gif" // registers the format, as do the next imports
	_ "image/jpeg"
	_ "image/png"
	"unicode/utf8"

	_ "golang.org/x/image/webp"

	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// These limits bound the memory and the time that decoding takes.
const (
	maxSide   = 8000
	maxPixels = 16_000_000
	maxScans  = 256 // each scan of a JPEG visits the whole image
)

// ErrNoImage means that a file does not start as a PNG, JPEG, GIF or WebP image does.
var ErrNoImage = errors.New("it is not an image")

var errUndecodable = errors.New("it is damaged, or uses a variant of its format that ace cannot decode")

// Text returns the content as UTF-8, and reports whether it is a text.
func Text(content []byte) ([]byte, bool) {
	text := userinput.UTF8(content)
	return text, utf8.Valid(text) && bytes.IndexByte(text, 0) < 0
}

// Image decodes an image and returns its media type. An error contains nothing of the content
// but its dimensions.
func Image(content []byte) (mediaType string, err error) {
	size, format, err := image.DecodeConfig(bytes.NewReader(content))
	if errors.Is(err, image.ErrFormat) {
		return "", ErrNoImage
	}
	if err != nil || size.Width <= 0 || size.Height <= 0 {
		return "", errUndecodable
	}
	if max(size.Width, size.Height) > maxSide || size.Width*size.Height > maxPixels {
		return "", fmt.Errorf("it has %d x %d pixels, and the limits are %d on a side and %d million in all",
			size.Width, size.Height, maxSide, maxPixels/1_000_000)
	}

	// Only the first frame of a GIF is decoded, so its trailer has to show that it is complete.
	isCutOff := format == "gif" && !bytes.HasSuffix(content, []byte("\x00;"))
	isCostly := format == "jpeg" && bytes.Count(content, []byte("\xff\xda")) > maxScans
	if isCutOff || isCostly {
		return "", errUndecodable
	}

	if _, _, err := image.Decode(bytes.NewReader(content)); err != nil {
		return "", errUndecodable
	}
	return "image/" + format, nil
}
