package web

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/text/filekind"
)

// sniffBytes is how much of a file [http.DetectContentType] reads.
const sniffBytes = 512

// maxTextFileBytes is the size of the largest held file that the page shows as text.
const maxTextFileBytes = 64 << 10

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

// filePreview shows an own file that is a small text or an image. It is empty for any other.
func (r *request) filePreview(f core.File) fragment {
	if f.Size <= maxTextFileBytes {
		var content bytes.Buffer
		if err := files.Of(r.s).Copy(r.Context(), f, &content); err != nil {
			return fragment{} // the download reports the cause
		}
		if text, ok := filekind.Text(content.Bytes()); ok {
			return build(`<p class="muted">The content of the file</p><div class="file">{}</div>`,
				foldedQuote(strings.ReplaceAll(string(text), "\r\n", "\n")))
		}
	}

	if _, _, isImage := r.outgoingImage(f.MessageID); !isImage {
		return fragment{}
	}
	address := r.url("/images/" + f.MessageID)
	return build(`<a class="enlarge" href="{}"><img src="{}" alt="The image that waits for your approval">Enlarge</a>`, address, address)
}

// heldContent is wholeContent, but shows a file's preview in place of the JSON that describes it.
func (r *request) heldContent(m mailbox.Message) fragment {
	if m.Type != file.ID {
		return r.wholeContent(m)
	}
	f, stored := r.storedFile("", m.MessageID)
	if !stored {
		return r.wholeContent(m)
	}

	b := r.filePreview(f)
	if !b.isEmpty() && bytes.Equal(m.Body.Canonical(), f.Info.Body().Canonical()) {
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
