package meshctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/sys/unixsocket"
)

// SocketFile is the name of the socket in an identity's folder. Only the owner can
// enter that folder.
const SocketFile = "mesh.sock"

const (
	// greetingTimeout is how long a node has to show that it is responsive.
	greetingTimeout = 5 * time.Second
	// maxRequest fits as many packets as a link queues.
	maxRequest = 16 << 20
	// exchangeTimeout limits how long a client can occupy the server.
	exchangeTimeout = time.Minute
)

// Errors of [Call].
var (
	ErrNotRunning   = errors.New("no mesh node is running")
	ErrUnresponsive = errors.New("the mesh node does not respond")
)

// Serve answers requests at the socket in dir until stop is called. The caller holds
// the mesh lock, so an existing socket was left by a killed process. Code:
// storage_failed.
func Serve(dir string, handle func(Request) (Response, error)) (stop func(), err error) {
	path := filepath.Join(dir, SocketFile)
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	listener, err := unixsocket.Listen(path)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			conn, err := listener.Accept()
			if err == nil {
				running.Go(func() { answer(ctx, conn, handle) })
				continue
			}
			select { // the process may be out of file descriptors
			case <-ctx.Done():
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	stop = func() {
		cancel()
		listener.Close()
		running.Wait()
	}
	if err := os.Chmod(path, 0o600); err != nil {
		stop()
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	return stop, nil
}

// answer serves one connection. It ignores write errors, which mean that the client
// has gone.
func answer(ctx context.Context, conn net.Conn, handle func(Request) (Response, error)) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(exchangeTimeout))
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_, _ = io.WriteString(conn, "\n")
	q, err := readRequest(conn)
	var r Response
	if err == nil {
		r, err = handle(q)
	}
	_ = json.NewEncoder(conn).Encode(newReply(r, err))
}

// header is a request as it crosses the socket. Its packets follow unencoded, because
// Base64 in JSON would take longer than sealing them.
type header struct {
	Request
	Sizes []int `json:",omitempty"`
}

func readRequest(r io.Reader) (Request, error) {
	r = io.LimitReader(r, maxRequest)
	decoder := json.NewDecoder(r)
	decoder.DisallowUnknownFields() // an ignored member could widen an erase
	var h header
	err := decoder.Decode(&h)
	packets := io.MultiReader(decoder.Buffered(), r)
	for i := 0; err == nil && i < len(h.Sizes); i++ {
		if size := h.Sizes[i]; size < 1 || size > wire.MaxPacketBytes {
			return Request{}, fault.New(fault.InvalidArgument, "request to the mesh node: a packet has %d bytes", size)
		}
		h.Packets = append(h.Packets, make([]byte, h.Sizes[i]))
		_, err = io.ReadFull(packets, h.Packets[i])
	}
	return h.Request, fault.Wrapf(fault.InvalidArgument, err, "request to the mesh node")
}

func writeRequest(w io.Writer, q Request) error {
	h := header{Request: q}
	for _, p := range q.Packets {
		h.Sizes = append(h.Sizes, len(p))
	}
	text, err := json.Marshal(h)
	if err == nil {
		buffers := append(net.Buffers{text}, q.Packets...)
		_, err = buffers.WriteTo(w)
	}
	return err
}

// Call sends a request to the node that runs for the identity in dir. It fails with
// [ErrNotRunning], with [ErrUnresponsive] (code lock_busy), or with the error of the
// operation.
func Call(ctx context.Context, dir string, q Request) (Response, error) {
	if _, err := os.Lstat(filepath.Join(dir, SocketFile)); errors.Is(err, fs.ErrNotExist) {
		return Response{}, ErrNotRunning
	}
	conn, err := unixsocket.Dial(ctx, filepath.Join(dir, SocketFile))
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist) {
		return Response{}, ErrNotRunning
	}
	var r reply
	if err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		r, err = exchange(conn, q)
	}
	switch {
	case err == nil:
		return r.result()
	case ctx.Err() != nil:
		return Response{}, context.Cause(ctx)
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return Response{}, ErrNotRunning // it has just stopped
	}
	return Response{}, fault.Wrap(fault.LockBusy, fmt.Errorf("%w: %v", ErrUnresponsive, err))
}

// exchange sends the request only after the greeting, so that a suspended node does
// not run it when it resumes.
func exchange(conn net.Conn, q Request) (r reply, err error) {
	_ = conn.SetDeadline(time.Now().Add(greetingTimeout))
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		return r, err
	}
	_ = conn.SetDeadline(time.Now().Add(exchangeTimeout))
	if err := writeRequest(conn, q); err != nil {
		return r, err
	}
	return r, json.NewDecoder(conn).Decode(&r)
}
