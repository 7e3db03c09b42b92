package relayadmin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/sys/unixsocket"
)

// maxAnswer limits a response, in bytes.
const maxAnswer = 16 << 20

// ErrOutdated is part of the error if the relay does not know a request.
var ErrOutdated = errors.New("the running relay is an older version that does not have this command")

// Client calls a running relay over its admin socket.
type Client struct {
	path string
	http *http.Client
}

// NewClient returns a client for the socket at path. The caller must call Close.
func NewClient(path string) *Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return unixsocket.Dial(ctx, path)
	}
	return &Client{path, &http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConns: 1}}}
}

// Close closes the connection to the relay.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Status returns the state of the relay. Codes, as for every method:
// relay_unavailable, relay_protocol_error, and the relay's own.
func (c *Client) Status(ctx context.Context) (s Status, err error) {
	return s, c.call(ctx, http.MethodGet, "/status", nil, &s)
}

// Identities lists at most limit identities that follow after.
func (c *Client) Identities(ctx context.Context, after string, limit int) (all []Identity, err error) {
	return all, c.call(ctx, http.MethodGet, "/identities?"+list(after, limit), nil, &all)
}

// Identity returns one identity.
func (c *Client) Identity(ctx context.Context, aceID string) (i Identity, err error) {
	return i, c.call(ctx, http.MethodGet, "/identities/"+url.PathEscape(aceID), nil, &i)
}

// Suspend hides an identity from senders and lookups.
func (c *Client) Suspend(ctx context.Context, aceID string) error {
	return c.call(ctx, http.MethodPut, "/identities/"+url.PathEscape(aceID)+"/suspension", nil, nil)
}

// Resume lifts a suspension.
func (c *Client) Resume(ctx context.Context, aceID string) error {
	return c.call(ctx, http.MethodDelete, "/identities/"+url.PathEscape(aceID)+"/suspension", nil, nil)
}

// Purge ends a registration and deletes its queue and documents.
func (c *Client) Purge(ctx context.Context, aceID string) error {
	return c.call(ctx, http.MethodDelete, "/identities/"+url.PathEscape(aceID), nil, nil)
}

// SetQuota sets an identity's queue limits; nil restores the defaults.
func (c *Client) SetQuota(ctx context.Context, aceID string, q *Quota) error {
	path := "/identities/" + url.PathEscape(aceID) + "/quota"
	if q == nil {
		return c.call(ctx, http.MethodDelete, path, nil, nil)
	}
	return c.call(ctx, http.MethodPut, path, q, nil)
}

// Handles lists at most limit bound and reserved handles that follow after.
func (c *Client) Handles(ctx context.Context, after string, limit int) (all []Handle, err error) {
	return all, c.call(ctx, http.MethodGet, "/handles?"+list(after, limit), nil, &all)
}

// Reserve keeps a handle from being claimed.
func (c *Client) Reserve(ctx context.Context, handle string) error {
	return c.call(ctx, http.MethodPut, "/handles/"+url.PathEscape(handle), nil, nil)
}

// Release lifts a reservation.
func (c *Client) Release(ctx context.Context, handle string) error {
	return c.call(ctx, http.MethodDelete, "/handles/"+url.PathEscape(handle), nil, nil)
}

// Backup makes the relay write a checked copy of its store to path, which is
// absolute and as the relay sees it. [Client.Snapshot] lets the caller write it.
func (c *Client) Backup(ctx context.Context, path string) (b Backup, err error) {
	return b, c.call(ctx, http.MethodPost, "/backup?"+url.Values{"path": {path}}.Encode(), nil, &b)
}

// Verify makes the relay check its store.
func (c *Client) Verify(ctx context.Context) (r Report, err error) {
	return r, c.call(ctx, http.MethodPost, "/verify", nil, &r)
}

// Collect makes the relay remove what has expired.
func (c *Client) Collect(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, "/gc", nil, nil)
}

// Drain makes the relay drain and exit. A nil argument keeps the configured
// value.
func (c *Client) Drain(ctx context.Context, deadline, spread *time.Duration) error {
	return c.call(ctx, http.MethodPost, "/drain", drainRequest{inSeconds(deadline), inSeconds(spread)}, nil)
}

func inSeconds(d *time.Duration) *float64 {
	if d == nil {
		return nil
	}
	s := d.Seconds()
	return &s
}

func list(after string, limit int) string {
	return url.Values{"after": {after}, "limit": {strconv.Itoa(limit)}}.Encode()
}

// call sends one request and decodes the response into into, unless that is nil.
func (c *Client) call(ctx context.Context, method, path string, body, into any) error {
	resp, err := c.send(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err == nil && into != nil {
		err = json.Unmarshal(answer, into)
	}
	return fault.Wrap(fault.RelayProtocolError, err)
}

// send returns a successful response, whose body the caller closes.
func (c *Client) send(ctx context.Context, method, path string, body any) (*http.Response, error) {
	var text []byte
	if body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return nil, fault.Wrap(fault.InvalidArgument, err)
		}
	}
	q, err := http.NewRequestWithContext(ctx, method, "http://relay"+path, bytes.NewReader(text))
	if err != nil {
		return nil, fault.Wrap(fault.InvalidArgument, err)
	}
	resp, err := c.http.Do(q)
	if err != nil {
		return nil, c.unreachable(ctx, err)
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		return nil, refusal(resp)
	}
	return resp, nil
}

// refusal returns the error of a response.
func refusal(resp *http.Response) error {
	var f failure
	err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&f)
	switch {
	case resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusMethodNotAllowed:
		return fault.Wrap(fault.RelayProtocolError, ErrOutdated)
	case err != nil || f.Code == "":
		return fault.New(fault.RelayProtocolError, "the relay answered with status %d", resp.StatusCode)
	case resp.StatusCode == http.StatusServiceUnavailable:
		return fault.Wrap(f.Code, fmt.Errorf("%w: %s", ErrStarting, f.Message))
	}
	return fault.New(f.Code, "%s", f.Message)
}

// unreachable explains a failed request.
func (c *Client) unreachable(ctx context.Context, err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return fault.New(fault.RelayUnavailable, "no relay is running at the admin socket %s", c.path)
	}
	if dialed, ok := errors.AsType[*net.OpError](err); ok && dialed.Op == "dial" {
		return fault.Wrapf(fault.RelayUnavailable, dialed.Err, "cannot open the admin socket %s", c.path)
	}
	if ctx.Err() == nil {
		return fault.Wrapf(fault.RelayUnavailable, err, "the relay at %s closed the connection: it has just exited or runs as another user", c.path)
	}
	return fault.Wrap(fault.RelayUnavailable, err)
}
