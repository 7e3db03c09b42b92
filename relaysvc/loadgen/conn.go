package loadgen

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/url"
	"strconv"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayclient"
)

const (
	dialTimeout   = 10 * time.Second
	answerTimeout = 60 * time.Second
	maxAnswer     = 64 << 10 // bytes of a response to a send
	readBuffer    = 4 << 10
)

// target is the relay under load.
type target struct {
	url     string // canonical; also the audience of what is signed
	address string // host:port
	host    string // of the Host header
	prefix  string // of every path
	tls     bool
}

func newTarget(relay string) (target, error) {
	u, err := url.Parse(relay)
	if err != nil {
		return target{}, fault.Wrapf(fault.InvalidArgument, err, "relay URL")
	}
	t := target{url: relay, host: u.Host, address: u.Host, prefix: u.Path, tls: u.Scheme == "https"}
	switch {
	case u.Port() != "":
	case t.tls:
		t.address = net.JoinHostPort(u.Hostname(), "443")
	default:
		t.address = net.JoinHostPort(u.Hostname(), "80")
	}
	return t, nil
}

// conn is a persistent connection to the relay. It avoids net/http, whose client
// would take much of the CPU away from the relay.
type conn struct {
	net.Conn
	in     *bufio.Reader
	body   []byte      // of the last response
	unbind func() bool // from the context that it was dialled with
}

// dial opens a connection that is closed when life is done. Code:
// relay_unavailable.
func (t *target) dial(life context.Context) (*conn, error) {
	ctx, cancel := context.WithTimeout(life, dialTimeout)
	defer cancel()
	var dialer interface {
		DialContext(context.Context, string, string) (net.Conn, error)
	} = &net.Dialer{}
	if t.tls {
		dialer = &tls.Dialer{Config: &tls.Config{NextProtos: []string{"http/1.1"}}}
	}
	c, err := dialer.DialContext(ctx, "tcp", t.address)
	if err != nil {
		return nil, fault.Wrap(fault.RelayUnavailable, err)
	}
	return &conn{
		Conn: c, in: bufio.NewReaderSize(c, readBuffer),
		unbind: context.AfterFunc(life, func() { c.Close() }),
	}, nil
}

func (c *conn) close() {
	c.unbind()
	c.Close()
}

// exchange writes a request and reads the response. A refusal has the code of
// 07#client-rules, with the relay's own in Remote, and leaves the connection
// usable. Any other error is relay_unavailable or relay_protocol_error, and
// makes it unusable.
func (c *conn) exchange(request []byte) error {
	if err := c.SetDeadline(time.Now().Add(answerTimeout)); err != nil {
		return fault.Wrap(fault.RelayUnavailable, err)
	}
	if _, err := c.Write(request); err != nil {
		return fault.Wrap(fault.RelayUnavailable, err)
	}
	status, length, retryAfter, err := c.readHead()
	if err != nil {
		return err
	}
	if length < 0 || length > maxAnswer {
		return fault.New(fault.RelayProtocolError, "the response to a send has no length or exceeds %d bytes", maxAnswer)
	}
	if cap(c.body) < length {
		c.body = make([]byte, length)
	}
	c.body = c.body[:length]
	if _, err := io.ReadFull(c.in, c.body); err != nil {
		return fault.Wrap(fault.RelayUnavailable, err)
	}
	if status != 200 {
		return relayclient.ResponseError(status, c.body, retryAfter)
	}
	return nil
}

var (
	contentLength = []byte("content-length")
	retryAfterKey = []byte("retry-after")
)

// readHead reads the status line and the relevant headers. length is -1 without
// a Content-Length.
func (c *conn) readHead() (status, length int, retryAfter string, err error) {
	line, err := c.line()
	if err != nil {
		return 0, 0, "", err
	}
	// HTTP/1.1 200 OK
	if len(line) < 12 || !bytes.HasPrefix(line, []byte("HTTP/1.1 ")) {
		return 0, 0, "", fault.New(fault.RelayProtocolError, "invalid HTTP/1.1 status line")
	}
	if status, err = strconv.Atoi(string(line[9:12])); err != nil {
		return 0, 0, "", fault.New(fault.RelayProtocolError, "invalid HTTP status")
	}
	for length = -1; ; {
		if line, err = c.line(); err != nil || len(line) == 0 {
			return status, length, retryAfter, err
		}
		key, value, _ := bytes.Cut(line, []byte(":"))
		switch {
		case bytes.EqualFold(key, contentLength):
			if length, err = strconv.Atoi(string(bytes.TrimSpace(value))); err != nil {
				return 0, 0, "", fault.New(fault.RelayProtocolError, "invalid Content-Length")
			}
		case bytes.EqualFold(key, retryAfterKey):
			retryAfter = string(bytes.TrimSpace(value))
		}
	}
}

// line returns the next header line without its line ending. It is valid until
// the next read.
func (c *conn) line() ([]byte, error) {
	line, err := c.in.ReadSlice('\n')
	if err != nil {
		return nil, fault.Wrap(fault.RelayUnavailable, err)
	}
	return bytes.TrimRight(line, "\r\n"), nil
}
