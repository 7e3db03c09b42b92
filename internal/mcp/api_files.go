package mcp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/token"
)

var errNoFile = errors.New("no received file has this ID")

// uploadParameters are the query parameters of an upload.
func uploadParameters() []parameter {
	return append([]parameter{
		required(text("to", maxTarget, "The recipient: "+targetForms+".")),
		required(text("name", maxName, "The name of the file, without a folder.")),
		text("caption", file.MaxCaption, "A note for the recipient."),
		text("threadId", maxName, "The thread to continue."),
		text("idempotencyKey", maxName, "A key of your choice. Repeating it returns the first message."),
		integer("waitSeconds", 0, 55, "Wait until the message has an outcome."),
	}, partParameters()...)
}

// downloadParameters are the parameters of a download. The first is in the path.
func downloadParameters() []parameter {
	return []parameter{
		required(text("messageId", maxName, "The ID of a received message of type "+file.ID+".")),
		text("peer", maxTarget, "The sender, if several have used that ID."),
	}
}

// queryArguments converts the query of a request to the arguments of a call.
func queryArguments(r *http.Request, members object) ([]byte, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, badArgument("percent-encode the values", "the query is not valid: %v", err)
	}
	for name, values := range query {
		if len(values) > 1 || members[name] != nil || strings.ToValidUTF8(values[0], "") != values[0] {
			return nil, badArgument("percent-encode the values", "the parameter %.80q must be given once, as UTF-8 text", name)
		}
		members[name] = values[0]
	}
	return encode(members)
}

// serveUpload sends the body of the request as a file. Its start arrives in a spool, so
// that a slow client takes a slot only for a file of MaxRequestBytes or more.
func (a *api) serveUpload(w http.ResponseWriter, r *http.Request) {
	if r.ContentLength > file.MaxSize {
		writeError(w, http.StatusRequestEntityTooLarge, badArgument("split the file", "the file has %d bytes, and the limit is %d", r.ContentLength, int64(file.MaxSize)))
		return
	}
	if strings.HasPrefix(r.Header.Get("Content-Type"), "multipart/form-data") {
		writeError(w, http.StatusUnsupportedMediaType, badArgument("send the file's bytes as the body, as curl --data-binary @FILE does", "the body is a form"))
		return
	}
	raw, err := queryArguments(r, object{})
	if err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	body := &uploadReader{body: r.Body, control: http.NewResponseController(w)}
	start := a.newSpool()
	defer start.close()
	if _, err := io.Copy(start, io.LimitReader(body, MaxRequestBytes)); err != nil {
		if fault.CodeOf(err) == "" {
			err = apperr.SetHint(apperr.Usagef("%v", err), "send the file again")
		}
		writeError(w, errorStatus(w.Header(), err), err)
		return
	}
	slots := a.transfers
	if body.ended {
		slots = a.arrived
	}
	a.transfer(w, r, slots, func(end func()) {
		run := func(c *call, ctx context.Context) (result, error) {
			if c.args.has("uploadId") || c.args.has("offset") || c.args.has("size") {
				return a.uploadPart(ctx, c, start, end)
			}
			if err := c.prepareUpload(ctx); err != nil {
				return result{}, err
			}
			return c.upload(io.MultiReader(start.reader(), body), end)
		}
		a.respond(w, r, tool{parameters: uploadParameters(), actions: []action{{name: "upload", scope: token.Send, run: run}}}, raw)
	})
}

// prepareUpload checks the name of the file and resolves its recipient.
func (c *call) prepareUpload(ctx context.Context) error {
	if err := files.CheckInfo(c.args.text("name"), ""); err != nil {
		return apperr.SetHint(err, "correct the parameter name")
	}
	return c.prepareSend(ctx, c.args.text("to"))
}

func (c *call) upload(content io.Reader, endTransfer func()) (r result, err error) {
	staged, err := c.files.Stage(c.lifetime, c.args.text("name"), c.args.text("caption"), content)
	if err != nil {
		return r, err
	}
	defer staged.Close()
	endTransfer()
	if _, err := c.authorize(); err != nil {
		return r, err
	}
	ctx, cancel := c.app.Deadline(c.lifetime) // the upload may have taken longer than the timeout
	defer cancel()
	return c.queue(ctx, send.Request{File: staged})
}

// uploadReader lets an upload take any time while it makes progress.
type uploadReader struct {
	body    io.Reader
	control *http.ResponseController
	ended   bool // net/http then watches the connection, and a deadline would cancel the call
}

func (u *uploadReader) Read(p []byte) (int, error) {
	if u.ended {
		return 0, io.EOF
	}
	if err := u.control.SetReadDeadline(time.Now().Add(stallTimeout)); err != nil {
		return 0, err
	}
	n, err := u.body.Read(p)
	if u.ended = err == io.EOF; u.ended {
		_ = u.control.SetReadDeadline(time.Time{}) // it was possible a moment ago
	} else if err != nil { // not wrapped, so that no caller takes io.ErrUnexpectedEOF for a short last part
		return n, fmt.Errorf("the upload is incomplete: %v", err)
	}
	return n, err
}

// serveDownload answers with the content of a received file.
func (a *api) serveDownload(w http.ResponseWriter, r *http.Request) {
	raw, err := queryArguments(r, object{"messageId": strings.TrimPrefix(r.URL.Path, filesPath+"/")})
	d := &download{w: w, authorize: a.bearer(r.Header)}
	if err == nil {
		run := func(c *call, ctx context.Context) (result, error) { return newResult(object{}), d.run(ctx, c) }
		_, err = a.run(r.Context(), tool{parameters: downloadParameters(), actions: []action{{name: "download", scope: token.Read, run: run}}}, raw, d.authorize)
	}
	switch {
	case err != nil && d.started:
		panic(http.ErrAbortHandler) // the client sees a response that is too short
	case err != nil:
		writeError(w, errorStatus(w.Header(), err), err)
	}
}

// download writes a file as a response. It holds the latest write back, so that the
// response is complete only if the whole file was read.
type download struct {
	w         http.ResponseWriter
	authorize authority
	file      core.File
	held      []byte
	started   bool
}

func (d *download) run(ctx context.Context, c *call) (err error) {
	if d.file, err = c.readableFile(ctx, "peer"); errors.Is(err, fault.InvalidArgument) {
		return apperr.SetHint(fault.Wrap(fault.InvalidArgument, fmt.Errorf("%w: %v", errNoFile, err)),
			"use the messageId of a received message of type %s, and its from as peer", file.ID)
	}
	if err != nil {
		return err
	}
	if err := c.files.Copy(c.lifetime, d.file, d); err != nil {
		return err
	}
	return d.flush()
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
	if _, err := d.authorize(); err != nil {
		return err
	}
	if h := d.w.Header(); !d.started {
		h.Set("Content-Type", "application/octet-stream") // the sender's media type is not verified
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": file.SafeName(d.file.Name)}))
		h.Set("Content-Length", strconv.FormatInt(d.file.Size, 10))
		d.started = true
	}
	part := d.held
	d.held = d.held[:0]
	return writeInTime(d.w, part)
}
