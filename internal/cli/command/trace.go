package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/redact"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// traceToError is --trace without a file.
const traceToError = "-"

// tracer writes one JSON line for each step of a command. It never logs headers,
// bodies, arguments or keys.
type tracer struct {
	began time.Time

	mu   sync.Mutex
	w    io.Writer // guarded by mu
	file *os.File  // nil for standard error
}

// The lines of a trace. At is in Unix seconds, took in milliseconds.
type (
	traceStep struct {
		Trace    string `json:"trace"` // begin, open
		At       int64  `json:"at"`
		PID      int    `json:"pid"`
		Command  string `json:"command"`
		Identity string `json:"identity,omitempty"`
		Relay    string `json:"relay,omitempty"`
	}
	traceRequest struct {
		Trace      string `json:"trace"` // request
		At         int64  `json:"at"`
		PID        int    `json:"pid"`
		Method     string `json:"method"`
		Relay      string `json:"relay"`
		Path       string `json:"path"`
		Action     string `json:"action,omitempty"`
		SentBytes  int    `json:"sent_bytes"`
		Kept       bool   `json:"kept_connection"`
		Status     int    `json:"status"`
		Code       string `json:"code,omitempty"`
		RelayError string `json:"relay_error,omitempty"`
		Message    string `json:"message,omitempty"`
		Took       int64  `json:"took_ms"`
	}
	traceEnd struct {
		Trace string `json:"trace"` // end
		At    int64  `json:"at"`
		PID   int    `json:"pid"`
		Exit  int    `json:"exit"`
		Code  string `json:"code,omitempty"`
		Took  int64  `json:"took_ms"`
	}
)

// openTrace starts the trace for --trace. A trace file is private and appended to.
func (a *Invocation) openTrace() error {
	path := a.Flags.trace
	if path == "" || a.tracer != nil {
		return nil
	}
	t := &tracer{began: time.Now(), w: a.IO.Err}
	if path != traceToError {
		f, err := ownerfile.Append(path)
		if err != nil {
			return apperr.SetHint(err, "--trace=FILE needs a file that only you can read")
		}
		t.w, t.file = f, f
	}
	a.tracer = t
	a.Options.OnRequest = a.traceRequests()
	t.write(traceStep{Trace: "begin", At: a.Now(), PID: os.Getpid(), Command: a.Options.Command})
	return nil
}

// TracesToError reports whether --trace was given without a file.
func (a *Invocation) TracesToError() bool { return a.Flags.trace == traceToError }

// TraceWriter returns a function that adds a JSON line to the trace, or nil without --trace.
func (a *Invocation) TraceWriter() func(line any) {
	if a.tracer == nil {
		return nil
	}
	return a.tracer.write
}

// traceOpened notes that an identity was opened.
func (a *Invocation) traceOpened(id *app.Identity, relay string) {
	if a.tracer != nil {
		a.tracer.write(traceStep{Trace: "open", At: a.Now(), PID: os.Getpid(), Command: a.Options.Command, Identity: id.Name, Relay: relay})
	}
}

// traceRequests returns the callback that logs requests, or nil without --trace.
func (a *Invocation) traceRequests() func(relayclient.Exchange) {
	if a.tracer == nil {
		return nil
	}
	return func(e relayclient.Exchange) {
		line := traceRequest{
			Trace: "request", At: a.Now(), PID: os.Getpid(), Method: e.Method, Relay: e.Relay, Path: redact.Text(e.Path), Action: e.Action,
			SentBytes: e.Sent, Kept: e.Kept, Status: e.Status, Took: e.Took.Milliseconds(),
		}
		if e.Err != nil {
			line.Code, line.Message = string(fault.CodeOf(e.Err)), redact.Text(e.Err.Error())
			var f *fault.Error
			if errors.As(e.Err, &f) {
				line.RelayError = f.Remote
			}
		}
		a.tracer.write(line)
	}
}

// endTrace notes how a command ended.
func (a *Invocation) endTrace(err error, status int) {
	t := a.tracer
	if t == nil {
		return
	}
	t.write(traceEnd{Trace: "end", At: a.Now(), PID: os.Getpid(), Exit: status, Code: string(fault.CodeOf(err)), Took: time.Since(t.began).Milliseconds()})
	if t.file != nil {
		t.file.Close() // each line was written already
	}
	a.tracer = nil
}

// write writes one line. Write errors do not fail the command.
func (t *tracer) write(line any) {
	data, err := json.Marshal(line)
	if err != nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	fmt.Fprintf(t.w, "%s\n", termtext.JSON(data))
}
