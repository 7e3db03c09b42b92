package relayclient

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
)

// Size limits for response bodies, in bytes. A lookup returns an object of at
// most MAX_PUBLISHED_AGENT_BYTES in canonical form; another serialization may be
// longer.
const (
	maxShortBody  = 64 << 10
	maxLookupBody = 2 * wire.MaxPublishedAgentBytes
)

// request is one exchange with a relay.
type request struct {
	method string
	path   string // with the query, below the relay's base URL
	body   []byte // JSON, nil for none
	limit  int64  // maximum size of a 200 response body

	timeout time.Duration // 0 means the client's

	action  string // signing action (02#signing-actions), or "" if anonymous
	payload []byte // the action's signed payload

	code relayapi.RegistrationCode // to present, if not zero
}

// exchange makes a request and returns the JSON body of the 200.
func (c *Client) exchange(ctx context.Context, relay string, r request, now int64) (body []byte, err error) {
	w := startWatch(ctx, cmp.Or(r.timeout, c.timeout), len(r.body))
	defer w.stop()
	res, err := c.send(w.ctx, relay, r, now)
	if err != nil {
		return nil, w.explain(err)
	}
	err = readJSON(w, res, r.limit, func(src io.Reader) (_ int64, err error) {
		body, err = io.ReadAll(src)
		return int64(len(body)), err
	})
	if err != nil {
		return nil, err
	}
	return body, nil
}

// readJSON passes the JSON body of a 200 to read, which returns its size, and closes it.
func readJSON(w *watch, res *http.Response, limit int64, read func(io.Reader) (int64, error)) error {
	defer res.Body.Close()
	if err := checkMedia(res, relayapi.MediaJSON); err != nil {
		return err
	}
	size, err := read(io.LimitReader(w.body(res.Body), limit+1))
	if err != nil {
		return w.explain(unavailable(err))
	}
	if size > limit {
		return fault.New(fault.RelayProtocolError, "response is longer than %d bytes", limit)
	}
	return nil
}

// send makes a request and returns the response when it is a 200. A 409 replay
// is tried once more with a fresh nonce (07#client-rules), and so is a signed
// GET whose kept connection turned out to be dead, or a request that predates a
// restore of the relay's store.
func (c *Client) send(ctx context.Context, relay string, r request, now int64) (*http.Response, error) {
	res, err := c.attempt(ctx, relay, r, now)
	if r.action != "" && isReplay(err) || errors.Is(err, errDeadConnection) && ctx.Err() == nil {
		res, err = c.attempt(ctx, relay, r, now)
	}
	if errors.Is(err, errRestored) {
		return c.redate(ctx, relay, r, now, err)
	}
	return res, err
}

// redate repeats a request that was refused with errRestored, dated just after the
// restore. Otherwise a client whose clock is behind would have to wait for as long as
// the difference. An unregister is not redated, because its timestamp becomes a barrier
// that would refuse this client's next registration (07#registration step 6).
func (c *Client) redate(ctx context.Context, relay string, r request, now int64, refused error) (*http.Response, error) {
	e, _ := errors.AsType[*fault.Error](refused)
	if r.action == "" || r.action == kel.ActionUnregister || e.RetryAfter > wire.TimestampWindowSeconds+1 {
		return nil, refused
	}
	res, err := c.attempt(ctx, relay, r, now+e.RetryAfter)
	if e, ok := errors.AsType[*fault.Error](err); ok && e.Remote == string(fault.StaleTimestamp) {
		return nil, refused // the local clock is not at fault
	}
	return res, err
}

// errDeadConnection marks a failure on a reused connection before any response
// byte arrived. The relay may simply have closed the idle connection.
var errDeadConnection = errors.New("the reused connection was closed")

// Exchange describes one HTTP attempt for Config.Trace. It omits headers and
// bodies, which contain credentials.
type Exchange struct {
	Method, Relay, Path string // Path includes the query
	Action              string // signing action (02#signing-actions), or "" if anonymous
	Sent                int    // request body size in bytes
	Status              int    // HTTP status, or 0 if there was no response
	Kept                bool   // an existing connection was reused
	Err                 error  // nil for status 200; otherwise has a code from 07#client-rules
	Took                time.Duration
}

// attempt makes and traces one HTTP attempt. Each signed attempt has a new
// nonce.
func (c *Client) attempt(ctx context.Context, relay string, r request, now int64) (*http.Response, error) {
	if c.trace == nil {
		res, _, err := c.attemptOnce(ctx, relay, r, now)
		return res, err
	}
	begin := time.Now()
	res, kept, err := c.attemptOnce(ctx, relay, r, now)
	e := Exchange{Method: r.method, Relay: relay, Path: r.path, Action: r.action, Sent: len(r.body), Kept: kept, Err: err, Took: time.Since(begin)}
	var refused *fault.Error
	switch {
	case err == nil:
		e.Status = res.StatusCode
	case errors.As(err, &refused):
		e.Status = refused.Status
	}
	c.trace(e)
	return res, err
}

func (c *Client) attemptOnce(ctx context.Context, relay string, r request, now int64) (res *http.Response, kept bool, err error) {
	pool, err := c.pool(relay)
	if err != nil {
		return nil, false, err
	}
	var connected, answered atomic.Bool
	if isSignedGet(r) {
		ctx = context.WithValue(ctx, connectedKey{}, &connected)
	}
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(got httptrace.GotConnInfo) {
			kept = got.Reused
			connected.Store(true)
		},
		GotFirstResponseByte: func() { answered.Store(true) },
	})
	req, err := http.NewRequestWithContext(ctx, r.method, relay+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, false, fault.Wrap(fault.InvalidArgument, err)
	}
	req.Header.Set("User-Agent", "ace")
	if r.body != nil {
		req.Header.Set("Content-Type", relayapi.MediaJSON)
	}
	if code := r.code.Reveal(); code != "" {
		req.Header.Set(relayapi.HeaderRegistrationCode, code)
	}
	if r.action != "" {
		if err := c.authenticate(req.Header, relay, r, now); err != nil {
			return nil, false, err
		}
	}
	failpoint.Here(failpoint.Request)
	begin := time.Now()
	res, err = pool.Do(req)
	failpoint.Here(failpoint.Requested)
	if err != nil {
		err = unavailable(err)
		if kept && !answered.Load() && isSignedGet(r) && !errors.Is(err, errDeadConnection) {
			err = fmt.Errorf("%w: %w", errDeadConnection, err)
		}
		if !connected.Load() {
			err = c.mayHaveMoved(relay, "", err)
		}
		return nil, kept, err
	}
	if res.StatusCode != http.StatusOK {
		defer res.Body.Close()
		body := refusalBody(res)
		err = refusalError(res.StatusCode, body, res.Header.Get("Retry-After"))
		if public := publicURL(body); public != "" && public != relay {
			err = c.mayHaveMoved(relay, public, err)
		}
	}
	if c.homeDate != nil && relay == c.home {
		if date, invalid := http.ParseTime(res.Header.Get("Date")); invalid == nil {
			c.homeDate(date, time.Since(begin), err)
		}
	}
	if err != nil {
		return nil, kept, err
	}
	return res, kept, nil
}

func isSignedGet(r request) bool { return r.action != "" && r.method == http.MethodGet }

// authenticate signs a request with a fresh nonce (07#authentication).
// Code: identity_unavailable.
func (c *Client) authenticate(h http.Header, relay string, r request, now int64) error {
	if c.id == nil {
		return fault.New(fault.IdentityUnavailable, "the request needs an identity")
	}
	headers, err := relayapi.SignHeaders(c.id, r.action, relay, suite.NewNonce(), r.payload, now)
	if err != nil {
		return err
	}
	headers.Apply(h)
	return nil
}

// refusalError converts a non-200 response to an error.
func refusalError(status int, body []byte, retryAfter string) *fault.Error {
	err := ResponseError(status, body, retryAfter)
	if cause := operatorRefusal(err.Code, body); cause != nil {
		err.Err = cause
	}
	return err
}

// refusalBody returns an error response's body, or nil if it is truncated or too
// long. The body of a 101 is a raw connection, whose reads would outlast the
// context.
func refusalBody(res *http.Response) []byte {
	if res.StatusCode == http.StatusSwitchingProtocols {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxShortBody+1))
	if err != nil || len(body) > maxShortBody {
		return nil
	}
	return body
}

func isReplay(err error) bool {
	var e *fault.Error
	return errors.As(err, &e) && e.Status == http.StatusConflict && e.Remote == string(relayapi.Replay)
}

// checkMedia refuses a 200 of another content type; parameters do not matter.
func checkMedia(res *http.Response, want string) error {
	media, _, _ := strings.Cut(res.Header.Get("Content-Type"), ";")
	if !strings.EqualFold(strings.TrimSpace(media), want) {
		return fault.New(fault.RelayProtocolError, "response has the content type %.64q, not %s", media, want)
	}
	return nil
}

// command makes a request whose answer is {"ok":true}.
func (c *Client) command(ctx context.Context, relay string, r request, now int64) error {
	r.limit = maxShortBody
	body, err := c.exchange(ctx, relay, r, now)
	if err != nil {
		return err
	}
	return relayapi.ParseOK(body)
}
