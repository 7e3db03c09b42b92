package mcp

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/serve"
	"github.com/ace-toolkit/ace/internal/app/token"
)

// Path is the path of the MCP endpoint.
const Path = serve.MCPPath

// DefaultAPIAddress is where ace api serve listens by default.
const DefaultAPIAddress = "127.0.0.1:8765"

// ServeListener serves streamable HTTP on l until ctx is cancelled, and closes l. Of the HTTP API, it
// has only the download of a file, to which a tool's result can point.
func (s *Server) ServeListener(ctx context.Context, l net.Listener) error {
	defer limitHeap()()
	routes := newAPI(s)
	defer routes.parts.close()
	return serve.Run(ctx, l, s.handler(ctx, routes, filesPath+"/"))
}

// ServeAPI is [Server.ServeListener] with the routes of the HTTP API as well.
func (s *Server) ServeAPI(ctx context.Context, l net.Listener) error {
	defer limitHeap()()
	routes := newAPI(s)
	defer routes.parts.close()
	return serve.Run(ctx, l, s.handler(ctx, routes, ""))
}

// handler is stateless: each request carries its token, and no session outlives a
// revocation. It serves the routes whose paths start with prefix.
func (s *Server) handler(serving context.Context, routes *api, prefix string) http.Handler {
	server := s.protocol(serving, func(r sdk.Request) authority { return s.bearer(r.GetExtra().Header) })
	inner := sdk.NewStreamableHTTPHandler(func(*http.Request) *sdk.Server { return server }, &sdk.StreamableHTTPOptions{
		Stateless: true, JSONResponse: true, MaxRequestBodyBytes: MaxRequestBytes, PropagateRequestCancellation: true,
		DisableLocalhostProtection: true, // admit checks Host, and knows the public URL
	})
	var asked questions
	route := func(response http.ResponseWriter, r *http.Request) {
		w, r := watchCaller(response, r)
		defer w.end()
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(serving, cancel)()
		switch caller, status, err := s.admit(r); {
		case err != nil:
			writeError(w, status, err)
		case r.URL.Path == Path:
			s.withBody(w, r, estimate.rpcCost, func(body []byte) {
				asked.observe(caller.SHA256, w, body)
				serveRPC(inner, carryingResponse{w, s.failures}, r, body)
			})
		case r.URL.Path == NewsPath && r.Method == http.MethodPost:
			s.withBody(w, r, estimate.apiCost, func(body []byte) { s.serveNews(w, r.WithContext(ctx), body) })
		case strings.HasPrefix(r.URL.Path, prefix):
			routes.ServeHTTP(w, r.WithContext(ctx))
		default:
			writeError(w, http.StatusNotFound, badArgument("use the path "+Path+"; only ace api serve has other routes", "there is nothing at this path"))
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.options.PublicURL.IsZero() || r.Method != http.MethodPost {
			route(w, r)
		} else {
			withPadding(w, r, route)
		}
	})
}

// serveRPC passes a request whose body has been read to the SDK.
func serveRPC(inner http.Handler, w http.ResponseWriter, r *http.Request, body []byte) {
	if err := checkRPC(body); err != nil {
		writeError(w, http.StatusBadRequest, err)
		return
	}
	r = r.WithContext(r.Context()) // a copy, because a handler must not change its request
	r.Body = io.NopCloser(bytes.NewReader(body))
	inner.ServeHTTP(timelyWriter{w}, r)
}

// admit checks a request before its body is read.
func (s *Server) admit(r *http.Request) (caller token.Token, status int, err error) {
	if err := s.options.PublicURL.CheckHost(r); err != nil {
		return caller, http.StatusForbidden, err
	}
	if origin := r.Header.Get("Origin"); origin != "" && origin != "http://"+r.Host && origin != s.options.PublicURL.Origin() {
		return caller, http.StatusForbidden, apperr.SetHint(fault.New(fault.NotPermitted, "requests from web pages are refused"), "omit the Origin header")
	}
	switch caller, err = s.bearer(r.Header)(); {
	case errors.Is(err, fault.NotPermitted):
		return caller, http.StatusUnauthorized, err
	case err != nil:
		return caller, http.StatusInternalServerError, err
	case s.permitRoute(caller, r) != nil:
		return caller, http.StatusForbidden, s.permitRoute(caller, r)
	case r.ContentLength > MaxRequestBytes && r.URL.Path != filesPath:
		return caller, http.StatusRequestEntityTooLarge, badArgument("split the content into several messages", "the request has %d bytes, and the limit is %d", r.ContentLength, MaxRequestBytes)
	}
	return caller, http.StatusOK, nil
}

// bearer returns the authority of the token in an Authorization header.
func (s *Server) bearer(h http.Header) authority {
	const hint = `add the header "Authorization: Bearer TOKEN" with a token from the owner, who runs ace token create`
	return func() (token.Token, error) {
		scheme, secret, _ := strings.Cut(h.Get("Authorization"), " ")
		if !strings.EqualFold(scheme, "Bearer") {
			return token.Token{}, apperr.SetHint(fault.New(fault.NotPermitted, "the request has no bearer token"), hint)
		}
		t, err := s.session.Identity().Tokens().Verify(strings.TrimSpace(secret), s.session.Now())
		if err == nil || errors.Is(err, token.ErrRefused) {
			return t, apperr.SetHint(err, hint)
		}
		s.app.Warn("%v", err) // the caller is not authenticated, so only the owner gets the cause
		return t, apperr.SetHint(fault.New(fault.StorageFailed, "the tokens cannot be read"), "ask the owner to run ace token list")
	}
}
