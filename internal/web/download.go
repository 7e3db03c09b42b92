package web

import (
	"cmp"
	"mime"
	"net/http"
	"strconv"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/files"
)

// storedFile returns the file of a message, if its content can be read.
func (r *request) storedFile(peer, messageID string) (core.File, bool) {
	if !wire.IsMessageID(messageID) {
		return core.File{}, false
	}
	list, _ := files.Of(r.s).List(r.Context(), messageID) // the message is readable without its file
	for _, f := range list {
		if f.Stored && (f.Outgoing || f.Peer == peer && f.State == core.StateReceived) {
			return f, true
		}
	}
	return core.File{}, false
}

func (r *request) download() error {
	f, ok := r.storedFile(r.PathValue("peer"), r.PathValue("id"))
	if !ok {
		return errNoPage()
	}
	return r.sendFile(f, "")
}

// sendFile writes a file as an attachment, or as an image of the given type if that is not "".
func (r *request) sendFile(f core.File, imageType string) error {
	d := &download{w: r.w, file: f, imageType: imageType}
	err := files.Of(r.s).Copy(r.Context(), f, d)
	if err == nil {
		err = d.flush()
	}
	if err != nil && d.started {
		panic(http.ErrAbortHandler) // the browser sees a response that is too short
	}
	return err
}

// download writes a file. It holds the latest write back, so that the response
// is complete only if the whole file was verified.
type download struct {
	w         http.ResponseWriter
	file      core.File
	imageType string
	held      []byte
	started   bool
}

func (d *download) Write(p []byte) (int, error) {
	if len(d.held) > 0 && len(p) > 0 {
		if err := d.flush(); err != nil {
			return 0, err
		}
	}
	d.held = append(d.held, p...)
	return len(p), nil
}

func (d *download) flush() error {
	if h := d.w.Header(); !d.started {
		h.Set("Content-Type", cmp.Or(d.imageType, "application/octet-stream")) // the sender's media type could make it a page
		if d.imageType == "" {
			h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": file.SafeName(d.file.Name)}))
		}
		h.Set("Content-Length", strconv.FormatInt(d.file.Size, 10))
		d.started = true
	}
	_, err := d.w.Write(d.held)
	d.held = d.held[:0]
	return err
}
