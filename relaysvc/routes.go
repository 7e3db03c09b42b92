package relaysvc

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"runtime/debug"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

// maxHeaderBytes limits request headers. An authenticated request has about 7
// KB.
const maxHeaderBytes = 16 << 10

// request is an HTTP request with its clock reading, which is taken once the
// body has arrived.
type request struct {
	*http.Request
	now int64
	// target is the last segment of the path on the lookup and upload routes.
	target string
	body   body
}

// route writes a response, or returns an error without having written anything.
type route func(*Server, http.ResponseWriter, *request) error

// routes lists the fixed paths of 07#endpoints, except those in wakeRoutes, and
// the batch route and the page for pairing links. See also uploadRoutes.
var routes = map[string]route{
	"POST /v1/register":   storing((*Server).serveRegister),
	"POST /v1/unregister": (*Server).serveUnregister,
	"POST /v1/descriptor": storing((*Server).servePublishDescriptor),
	"POST /v1/card":       storing((*Server).servePublishCard),
	"GET /v1/cards":       (*Server).serveDirectory,
	"POST /v1/blocks":     (*Server).serveBlock,
	"POST /v1/send":       storing((*Server).serveSend),
	routeBatch:            storing((*Server).serveBatch),
	"GET /v1/inbox":       (*Server).serveInbox,
	"POST /v1/inbox/ack":  (*Server).serveAck,
	"GET /v1/listen":      (*Server).serveListen,
	routeJoin:             (*Server).serveJoin,
}

const routeHealth = "GET /health"

// operations lists the operator's paths (07#operations). MoveOperations moves
// them to another listener; only GET /health stays on both.
var operations = map[string]route{
	routeHealth:         (*Server).serveHealth,
	"GET /health/live":  (*Server).serveLive,
	"GET /health/ready": (*Server).serveReady,
	"GET /metrics":      (*Server).serveMetrics,
}

// lookups lists the path prefixes that are followed by an ID or a handle.
var lookups = map[string]route{
	"GET /v1/descriptor/": (*Server).serveDescriptor,
	"GET /v1/card/":       (*Server).serveCard,
	"GET /v1/handles/":    (*Server).serveHandle,
}

// finder returns the route of a request and the target of a lookup, or nil.
type finder func(method, path string) (route, string)

// find is the finder of the main listener. It does not clean paths or redirect.
func (s *Server) find(method, path string) (route, string) {
	key := method + " " + path
	if r, ok := routes[key]; ok {
		return r, ""
	}
	if r, ok := wakeRoutes[key]; ok && s.config.offersWakes() {
		return r, ""
	}
	if r, ok := uploadRoutes[key]; ok {
		return r, ""
	}
	if r, ok := operations[key]; ok && (s.ops == nil || key == routeHealth) {
		return r, ""
	}
	i := strings.LastIndexByte(path, '/') + 1
	if r, ok := uploadRoutes[method+" "+path[:i]]; ok {
		return r, path[i:]
	}
	return lookups[method+" "+path[:i]], path[i:]
}

// basePath returns the escaped path of a public URL.
func basePath(publicURL string) string {
	u, err := url.Parse(publicURL)
	if err != nil {
		return ""
	}
	return u.EscapedPath()
}

// routePath returns the path of a request relative to the public URL. A proxy may
// have removed the URL's path already, so a path is also accepted without it. The
// result stays escaped: /v1%2Finbox is not /v1/inbox.
func (s *Server) routePath(r *http.Request) string {
	path := r.URL.EscapedPath()
	if rest, ok := strings.CutPrefix(path, s.basePath); ok && s.basePath != "" {
		// A base such as /v1 also matches the start of a path that was stripped.
		if serve, _ := s.find(r.Method, rest); serve != nil {
			return rest
		}
	}
	return path
}

// findOperation is the finder of the operator's listener.
func findOperation(method, path string) (route, string) { return operations[method+" "+path], "" }

// Handler returns the relay as an HTTP handler. It needs Config.PublicURL,
// which only Serve can take from a socket.
func (s *Server) Handler() http.Handler {
	if c := s.config.Chaos; c != nil {
		return &faults{Chaos: *c, server: s}
	}
	return http.HandlerFunc(s.serve)
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) { s.answer(w, r, s.find) }

func (s *Server) serveOps(w http.ResponseWriter, r *http.Request) { s.answer(w, r, findOperation) }

func (s *Server) answer(to http.ResponseWriter, r *http.Request, find finder) {
	w := &observed{ResponseWriter: to}
	defer s.answered(r, w, time.Now())
	defer s.catch(w, r)
	w.Header()["X-Content-Type-Options"] = valueNosniff
	w.Header()["Cache-Control"] = valueNoStore
	if !s.config.systemClock {
		w.Header().Set("Date", time.Unix(s.config.Clock(), 0).UTC().Format(http.TimeFormat))
	}
	if r.TLS != nil {
		w.Header().Set("Strict-Transport-Security", hsts)
	}
	if r.ContentLength != 0 {
		// Set it even if no route reads the body: net/http reads some before
		// responding.
		s.setReadDeadline(w)
	}
	if r.ProtoMajor > 1 {
		s.multiplexed(w, r, func() error { return s.dispatch(w, r, find) })
		return
	}
	if err := s.dispatch(w, r, find); err != nil {
		s.refuse(w, r, err)
		discardBody(w, r, err)
	}
}

func (s *Server) dispatch(w http.ResponseWriter, r *http.Request, find finder) error {
	if err := s.checkBan(r); err != nil {
		return err
	}
	serve, target := find(r.Method, s.routePath(r))
	if serve == nil {
		return fault.New(relayapi.NotFound, "no such route")
	}
	target, err := url.PathUnescape(target)
	if err != nil {
		return fault.New(fault.InvalidArgument, "malformed path")
	}
	decision := &request{Request: r, target: target}
	if err := s.readClock(decision); err != nil {
		return err
	}
	defer s.release(decision)
	return serve(s, w, decision)
}

// readClock sets the time of a request. Code: invalid_argument.
func (s *Server) readClock(r *request) error {
	r.now = s.config.Clock()
	return fault.Wrap(fault.InvalidArgument, wire.CheckTime(r.now))
}

// catch turns a panic into an internal_error for this one request.
func (s *Server) catch(w http.ResponseWriter, r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if err, ok := p.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		panic(p)
	}
	s.log.Error("panic", "value", fmt.Sprint(p), "stack", string(debug.Stack()))
	s.refuse(w, r, fault.New(relayapi.InternalError, "panic"))
}

// query returns the parameters of a request.
func (r *request) query() (url.Values, error) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, fault.New(fault.InvalidArgument, "malformed query")
	}
	return q, nil
}
