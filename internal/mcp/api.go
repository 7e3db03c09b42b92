package mcp

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// The paths of the HTTP API.
const (
	toolsPath   = "/v1/tools/"
	eventsPath  = "/v1/events"
	filesPath   = "/v1/files"
	openAPIPath = "/v1/openapi.json"
)

// stallTimeout is how long a client may neither read nor write in the middle of a request.
const stallTimeout = time.Minute

// An upload or a download has buffers of a few MiB and takes the slot of a call.
const (
	// maxTransfers limits those that run at the speed of their client.
	maxTransfers = 16
	// maxArrived limits the uploads whose whole content is already in a spool.
	maxArrived = 4
)

// api offers the tools of a server as plain HTTP, for programs instead of models.
type api struct {
	*Server
	transfers chan struct{} // one value for each upload or download in flight
	arrived   chan struct{} // the same for the uploads that have arrived
	parts     partUploads
}

func newAPI(s *Server) *api {
	return &api{
		Server: s, transfers: make(chan struct{}, maxTransfers), arrived: make(chan struct{}, maxArrived),
		parts: partUploads{all: map[partKey]*partUpload{}},
	}
}

// ServeHTTP serves a request that has passed [Server.admit].
func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	method, serve := http.MethodGet, http.HandlerFunc(nil)
	switch path := r.URL.Path; {
	case strings.HasPrefix(path, toolsPath):
		method, serve = http.MethodPost, a.serveTool
	case path == eventsPath:
		serve = a.serveEvents
	case path == filesPath:
		method, serve = http.MethodPost, a.serveUpload
	case strings.HasPrefix(path, filesPath+"/"):
		serve = func(w http.ResponseWriter, r *http.Request) {
			a.transfer(w, r, a.transfers, func(func()) { a.serveDownload(w, r) })
		}
	case path == openAPIPath:
		serve = func(w http.ResponseWriter, _ *http.Request) {
			writeJSON(w, http.StatusOK, openAPI(a.options.Version, a.tools))
		}
	default:
		writeError(w, http.StatusNotFound, badArgument("GET "+openAPIPath+" lists the routes", "there is nothing at this path"))
		return
	}
	if r.Method != method {
		w.Header().Set("Allow", method)
		writeError(w, http.StatusMethodNotAllowed, badArgument("use "+method, "this path does not accept the method %.20s", r.Method))
		return
	}
	serve(w, r)
}

// transfer calls serve once one of the slots is free, and holds that slot until serve
// returns or calls end. Behind a proxy, it waits for at most maxSilence.
func (a *api) transfer(w http.ResponseWriter, r *http.Request, slots chan struct{}, serve func(end func())) {
	var tooLong <-chan time.Time
	if !a.options.PublicURL.IsZero() {
		tooLong = time.After(maxSilence - heartbeatInterval) // before any padding, so that the status is right
	}
	select {
	case <-tooLong:
		writeError(w, http.StatusTooManyRequests, apperr.SetHint(fault.New(fault.ReceiverCapacity, "%d transfers are already in flight", cap(slots)), "try again when one has finished"))
	case slots <- struct{}{}:
		end := sync.OnceFunc(func() { <-slots })
		defer end()
		serve(end)
	case <-r.Context().Done():
		err := timedOut(r.Context(), r.Context().Err())
		writeError(w, errorStatus(w.Header(), err), err)
	}
}

func (a *api) serveTool(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, toolsPath)
	i := slices.IndexFunc(a.tools, func(t tool) bool { return t.name == name })
	if i < 0 {
		var names []string
		for _, t := range a.tools {
			names = append(names, t.name)
		}
		writeError(w, http.StatusNotFound, badArgument("the tools are "+strings.Join(names, ", "), "there is no tool %.80q", name))
		return
	}
	a.withBody(w, r, estimate.apiCost, func(raw []byte) { a.respond(w, r, withoutSizeLimit(a.tools[i]), userinput.UTF8(raw)) })
}

// withoutSizeLimit returns t with results of any size, unless the caller gives maxBytes.
func withoutSizeLimit(t tool) tool {
	t.actions = slices.Clone(t.actions)
	for i, a := range t.actions {
		t.actions[i].run = func(c *call, ctx context.Context) (result, error) {
			if !c.args.has("maxBytes") {
				c.args = arguments{c.args.With("maxBytes", wire.NewInt(math.MaxInt32))}
			}
			return a.run(c, ctx)
		}
	}
	return t
}

// respond runs a call and writes its result or its error.
func (a *api) respond(w http.ResponseWriter, r *http.Request, t tool, raw []byte) {
	outcome, err := a.run(r.Context(), t, raw, a.bearer(r.Header))
	status := cmp.Or(outcome.status, http.StatusOK)
	if err != nil {
		status = errorStatus(w.Header(), err)
	}
	writeJSON(carryingResponse{w, a.failures}, status, a.complete(r.Context(), outcome, err).json())
}

// errorStatus returns the HTTP status of a failed call, and sets the headers that go
// with it.
func errorStatus(h http.Header, err error) int {
	report := apperr.NewReport(err, "")
	if report.RetryAfter != nil {
		h.Set("Retry-After", strconv.FormatInt(*report.RetryAfter, 10))
	}
	switch code := fault.Code(report.Code); {
	case errors.Is(err, token.ErrRefused):
		return http.StatusUnauthorized
	case errors.As(err, new(offsetError)):
		return http.StatusConflict
	case errors.Is(err, errNoFile), code == fault.UnknownPeer:
		return http.StatusNotFound
	case code == fault.InvalidArgument, report.Exit == apperr.ExitUsage:
		return http.StatusBadRequest
	case code == fault.NotPermitted:
		return http.StatusForbidden
	case code == fault.ThreadBusy:
		return http.StatusConflict
	case code == fault.ReceiverCapacity:
		return http.StatusTooManyRequests
	case code == apperr.CodeDeadline:
		return http.StatusGatewayTimeout
	case code == fault.LockBusy, code == apperr.CodeInterrupted:
		return http.StatusServiceUnavailable
	case report.Category == string(fault.Transient):
		return http.StatusBadGateway
	case report.Category == string(fault.Local):
		return http.StatusInternalServerError
	}
	return http.StatusUnprocessableEntity
}

func writeError(w http.ResponseWriter, status int, err error) {
	writeJSON(w, status, errorResult(err).json())
}

func writeJSON(w http.ResponseWriter, status int, text []byte) {
	if status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="ace"`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(text)+1))
	w.WriteHeader(status)
	_ = writeInTime(w, append(text, '\n')) // the client may have gone
}

// writeInTime writes a part of a response. It fails if the client stops reading.
func writeInTime(w http.ResponseWriter, p []byte) error {
	control := http.NewResponseController(w)
	defer control.SetWriteDeadline(time.Time{})
	if err := control.SetWriteDeadline(time.Now().Add(stallTimeout)); err != nil {
		return err
	}
	if _, err := w.Write(p); err != nil {
		return err
	}
	return control.Flush()
}
