package mcp

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app/apperr"
)

const (
	// maxPartUploads limits the unfinished uploads of one token. Each has a spool.
	maxPartUploads = 16
	// partTimeout is how long an upload waits for its next part.
	partTimeout = 10 * time.Minute
)

// partParameters are the query parameters that make an upload one part of a file. Proxies
// limit the body of a request; nginx accepts 1 MiB by default.
func partParameters() []parameter {
	return []parameter{
		text("uploadId", maxName, "To send the file in parts of less than 4 MiB: an ID of your choice. Repeat all parameters with each part."),
		integer("offset", 0, int(file.MaxSize), "With uploadId: the number of bytes before this part."),
		integer("size", 0, int(file.MaxSize), "With uploadId: the size of the whole file."),
	}
}

// offsetError refuses a part that does not continue its upload.
type offsetError struct{ offset int }

func (offsetError) Error() string { return "the part does not continue its upload" }

// partUpload is a file that arrives in parts.
type partUpload struct {
	to, name string
	size     int

	// partUploads.mu guards these.
	busy bool // a request uses content
	idle *time.Timer

	content *spool
}

type partKey struct{ tokenHash, id string }

// partUploads are the unfinished uploads. A restart of the server ends them.
type partUploads struct {
	mu  sync.Mutex
	all map[partKey]*partUpload
}

// acquire returns the upload of a call for its exclusive use, or starts it.
func (p *partUploads) acquire(c *call, key partKey) (*partUpload, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	to, name, size := c.args.text("to"), c.args.text("name"), c.args.integer("size", 0)
	switch u := p.all[key]; {
	case u == nil:
	case u.to != to || u.name != name || u.size != size:
		return nil, badArgument("give each file an uploadId of its own", "the upload has another recipient, name or size")
	case u.busy:
		return nil, apperr.SetHint(fault.New(fault.ReceiverCapacity, "another request of this upload is in flight"), "send this part again when that one has finished")
	default:
		u.busy = true
		u.idle.Stop()
		return u, nil
	}
	if c.args.integer("offset", 0) > 0 {
		return nil, errOffset(0)
	}
	open := 0
	for other := range p.all {
		if other.tokenHash == key.tokenHash {
			open++
		}
	}
	if open >= maxPartUploads {
		return nil, apperr.SetHint(fault.New(fault.ReceiverCapacity, "this token already has %d unfinished uploads", maxPartUploads), "finish one, or wait ten minutes")
	}
	p.all[key] = &partUpload{to: to, name: name, size: size, busy: true, content: c.newSpool()}
	return p.all[key], nil
}

// release lets an upload wait for its next part, or removes it if it has ended.
func (p *partUploads) release(key partKey, u *partUpload, ended bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if u.busy = false; ended {
		p.remove(key, u)
		return
	}
	u.idle = time.AfterFunc(partTimeout, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.remove(key, u)
	})
}

func (p *partUploads) remove(key partKey, u *partUpload) {
	if p.all[key] == u && !u.busy {
		delete(p.all, key)
		u.content.close()
	}
}

// close removes the uploads that wait for a part.
func (p *partUploads) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, u := range p.all {
		if !u.busy {
			u.idle.Stop()
			p.remove(key, u)
		}
	}
}

func errOffset(offset int) error {
	return apperr.SetHint(fault.Wrap(fault.InvalidArgument, offsetError{offset}), "continue with offset=%d", offset)
}

// uploadPart adds a part to its upload. After the last one it sends the file. It skips the
// bytes that it already has, so a client can repeat a part.
func (a *api) uploadPart(ctx context.Context, c *call, part *spool, endTransfer func()) (r result, err error) {
	offset := c.args.integer("offset", 0)
	switch {
	case !c.args.has("uploadId") || !c.args.has("offset") || !c.args.has("size"):
		return r, badArgument("give all three, or none of them", "a part needs the parameters uploadId, offset and size")
	case part.size >= MaxRequestBytes:
		return r, badArgument("use parts of 512 KiB, which also pass proxies", "a part must have less than %d bytes", MaxRequestBytes)
	case offset+part.size > c.args.integer("size", 0):
		return r, badArgument("give the size of the whole file", "the part ends after the end of the file")
	}
	if err := c.prepareUpload(ctx); err != nil {
		return r, err
	}
	key := partKey{c.caller.SHA256, c.args.text("uploadId")}
	u, err := a.parts.acquire(c, key)
	if err != nil {
		return r, err
	}
	var ended bool
	defer func() { a.parts.release(key, u, ended) }()
	if offset > u.content.size {
		return r, errOffset(u.content.size)
	}
	rest := part.reader()
	if _, err = io.CopyN(io.Discard, rest, int64(u.content.size-offset)); err == nil || errors.Is(err, io.EOF) {
		_, err = io.Copy(u.content, rest)
	}
	if ended = err != nil || u.content.size == u.size; err != nil {
		return r, err
	}
	if ended {
		return c.upload(u.content.reader(), endTransfer)
	}
	c.bare = true
	r = newResult(object{"uploadId": key.id, "offset": u.content.size, "size": u.size})
	r.status = http.StatusAccepted
	return r, nil
}
