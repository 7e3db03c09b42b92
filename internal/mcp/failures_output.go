package mcp

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"

	"github.com/ace-toolkit/ace/internal/app/news"
)

// failureCarrier records a notice of failures once a response with it has been written. The
// SDK does not tell a tool what became of its result, so the outputs look for the encoded list.
type failureCarrier struct {
	mu      sync.Mutex
	current *carriedNotice // nil if no result has an unrecorded notice
	// toldOfOther is set while a result has reported another installation, and that is still true.
	toldOfOther bool
}

type carriedNotice struct {
	*news.Update
	list    []byte          // the member failures, as it appears in the response
	call    context.Context // ends when the response has been written or dropped
	writing bool
}

// write writes a response to w, and records the notice that it carries.
func (f *failureCarrier) write(w io.Writer, response []byte) (int, error) {
	f.mu.Lock()
	c := f.current
	if c == nil || c.writing || !bytes.Contains(response, c.list) {
		f.mu.Unlock()
		return w.Write(response)
	}
	c.writing = true
	f.mu.Unlock()
	n, err := w.Write(response)
	if h, ok := w.(http.ResponseWriter); ok && err == nil {
		err = http.NewResponseController(h).Flush()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		_ = c.Record(c.call) // a later result repeats the notice
	}
	f.current = nil
	return n, err
}

// carryingWriter passes the responses on stdio through a [failureCarrier].
type carryingWriter struct {
	out      io.Writer
	failures *failureCarrier
}

func (w carryingWriter) Write(p []byte) (int, error) { return w.failures.write(w.out, p) }

// carryingResponse passes an HTTP response through a [failureCarrier].
type carryingResponse struct {
	http.ResponseWriter
	failures *failureCarrier
}

func (w carryingResponse) Write(p []byte) (int, error) { return w.failures.write(w.ResponseWriter, p) }

// Unwrap serves [http.ResponseController].
func (w carryingResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }
