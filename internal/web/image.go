package web

import (
	"bytes"
	"io"
	"net/http"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
)

// sniffBytes is how much of a file [http.DetectContentType] reads.
const sniffBytes = 512

// head keeps the start of what is written to it, and then stops the writer.
type head []byte

func (h *head) Write(p []byte) (int, error) {
	if *h = append(*h, p[:min(len(p), sniffBytes)]...); len(*h) >= sniffBytes {
		return 0, io.ErrShortWrite
	}
	return len(p), nil
}

// outgoingImage returns an own file whose content is an image that cannot hold a script, with
// its media type. The file's name and its stated type do not count.
func (r *request) outgoingImage(messageID string) (f core.File, mediaType string, ok bool) {
	if f, ok = r.storedFile("", messageID); !ok || !f.Outgoing {
		return f, "", false
	}
	var start head
	_ = files.Of(r.s).Copy(r.Context(), f, &start) // an unreadable file is no image
	mediaType = http.DetectContentType(start)
	return f, mediaType, slices.Contains([]string{"image/png", "image/jpeg", "image/gif", "image/webp"}, mediaType)
}

// heldContent is wholeContent, but shows an image in place of the JSON that describes it.
func (r *request) heldContent(m mailbox.Message) fragment {
	if m.Type != file.ID {
		return r.wholeContent(m)
	}
	f, _, isImage := r.outgoingImage(m.MessageID)
	if !isImage {
		return r.wholeContent(m)
	}
	b := build(`<img src="{}" alt="The image that waits for your approval">`, r.url("/images/"+m.MessageID))
	if bytes.Equal(m.Body.Canonical(), f.Info.Body().Canonical()) {
		b.add(`{}`, r.content(m, quote))
	} else {
		b.add(`{}`, r.wholeContent(m))
	}
	return b
}

func (r *request) showImage() error {
	f, mediaType, ok := r.outgoingImage(r.PathValue("id"))
	if !ok {
		return errNoPage()
	}
	return r.sendFile(f, mediaType)
}
