package relayadmin

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core/fault"
)

// ErrStarting is part of the error of any request while the relay waits for its store.
var ErrStarting = errors.New("the relay is running but waiting for its database")

// Starting serves the admin socket of a relay from before its store is open.
type Starting struct {
	// Stop, which must be set, is called for a drain request before Ready.
	Stop func()

	cause atomic.Pointer[string]
	relay atomic.Pointer[http.Handler]
}

// Serve is like the function [Serve]. Until Ready, requests fail with [ErrStarting].
func (s *Starting) Serve(ctx context.Context, ln net.Listener, log slog.Handler) error {
	return serve(ctx, ln, http.HandlerFunc(s.handle), log)
}

// Waiting records why the store could not be opened.
func (s *Starting) Waiting(cause error) {
	text := cause.Error()
	s.cause.Store(&text)
}

// Ready passes all further requests to r.
func (s *Starting) Ready(r Relay) {
	h := r.handler()
	s.relay.Store(&h)
}

func (s *Starting) handle(w http.ResponseWriter, q *http.Request) {
	if h := s.relay.Load(); h != nil {
		(*h).ServeHTTP(w, q)
		return
	}
	if q.Method == http.MethodPost && q.URL.Path == "/drain" {
		s.Stop()
		respond(w, done{true}, nil)
		return
	}
	message := "it has not responded yet"
	if cause := s.cause.Load(); cause != nil {
		message = *cause
	}
	writeJSON(w, http.StatusServiceUnavailable, failure{fault.RelayUnavailable, message})
}

// Ready fails with [ErrStarting] while the relay waits for its store.
func (c *Client) Ready(ctx context.Context) error {
	err := c.call(ctx, http.MethodGet, "/ready", nil, nil)
	if errors.Is(err, ErrOutdated) { // such a relay opens its socket only when it is ready
		return nil
	}
	return err
}
