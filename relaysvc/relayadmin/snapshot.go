package relayadmin

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"path/filepath"

	"github.com/ace-toolkit/ace/core/fault"
)

// The response to POST /snapshot is a [Backup] as JSON, followed directly by the
// bytes of the file.

// Snapshot writes a checked copy of the relay's store to w. path is where the caller
// saves it: an absolute path, or "-". It goes into the audit log, and the relay may
// prepare the copy in its folder. Call [Client.RecordBackup] when the copy is safe.
func (c *Client) Snapshot(ctx context.Context, path string, w io.Writer) (b Backup, err error) {
	resp, err := c.send(ctx, http.MethodPost, "/snapshot?"+url.Values{"path": {path}}.Encode(), nil)
	if err != nil {
		return b, err
	}
	defer resp.Body.Close()
	head := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer))
	if err := head.Decode(&b); err != nil {
		return b, fault.Wrap(fault.RelayProtocolError, err)
	}
	sum := sha256.New()
	if _, err := io.Copy(io.MultiWriter(w, sum), io.MultiReader(head.Buffered(), resp.Body)); err != nil {
		return b, fault.Wrapf(fault.StorageFailed, err, "the backup is incomplete")
	}
	if hex.EncodeToString(sum.Sum(nil)) != b.SHA256 {
		return b, fault.New(fault.StorageFailed, "the backup is incomplete: its checksum differs from the relay's")
	}
	return b, nil
}

// RecordBackup tells the relay that an intact snapshot has been saved, which its
// metrics then report.
func (c *Client) RecordBackup(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, "/snapshot/saved", nil, nil)
}

func (r Relay) snapshot(w http.ResponseWriter, q *http.Request) {
	path, spare, started := q.URL.Query().Get("path"), "", false
	if filepath.IsAbs(path) {
		spare = filepath.Dir(path)
	}
	err := r.Audit.Record(r.Now(), "backup", path, func() error {
		f, b, err := r.Snapshot(q.Context(), spare)
		if err != nil {
			return err
		}
		defer f.Close()
		head, err := json.Marshal(Backup{Report: NewReport(b.Report), Path: path, SHA256: b.SHA256, Size: b.Size})
		if err != nil {
			return fault.Wrap(fault.StorageFailed, err)
		}
		started = true
		w.Header().Set("Content-Type", "application/octet-stream")
		if _, err = w.Write(head); err == nil {
			_, err = io.Copy(w, f)
		}
		return fault.Wrap(fault.StorageFailed, err)
	})
	if !started { // otherwise the checksum shows a failure
		respond(w, nil, err)
	}
}

func (r Relay) recordBackup(q *http.Request) (any, error) {
	r.RecordBackup(q.Context())
	return answerDone(nil)
}
