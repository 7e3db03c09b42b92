package upload_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/internal/upload"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/slownet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

const lineURL = "http://127.0.0.1:8420"

// line is a client's in-memory line to a server.
type line struct {
	*slownet.Line
	*user

	mu    sync.Mutex
	conns []net.Conn
}

// serveOverLine serves handler behind a line. It needs a synctest bubble.
func serveOverLine(t *testing.T, handler http.Handler) *line {
	listener := slownet.Listen(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8420})
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() {
		server.Close()
		time.Sleep(time.Minute) // net/http lingers on a connection with an unread body
	})
	l := &line{Line: slownet.NewLine(listener)}
	transport := &http.Transport{MaxIdleConnsPerHost: upload.MaxRequests, DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := l.DialContext(ctx, network, address)
		if err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.conns = append(l.conns, conn)
		}
		return conn, err
	}}
	l.user = newUser(t, lineURL, relayclient.Config{Identity: newIdentity(t), Transport: transport})
	return l
}

// relayOverLine returns a line to a relay behind proxy, with a registered identity.
func relayOverLine(t *testing.T, proxy func(http.Handler) http.Handler) *line {
	server, err := relaysvc.New(relaysvc.Config{
		Development: true, PublicURL: lineURL, DBPath: filepath.Join(t.TempDir(), "data", "relay.db"), Limits: relaysvc.Limits{DiskFloor: 1},
	})
	must(t, err)
	t.Cleanup(func() { must(t, server.Close()) })
	l := serveOverLine(t, proxy(server.Handler()))
	_, err = l.relays.Register(t.Context(), lineURL, now())
	must(t, err)
	return l
}

// breakEvery closes all connections periodically, and counts how often.
func (l *line) breakEvery(t *testing.T, period time.Duration) *atomic.Int64 {
	var breaks atomic.Int64
	go func() {
		for {
			select {
			case <-t.Context().Done():
				return
			case <-time.After(period):
			}
			breaks.Add(1)
			l.mu.Lock()
			for _, conn := range l.conns {
				conn.Close()
			}
			l.conns = nil
			l.mu.Unlock()
		}
	}()
	return &breaks
}

func direct(relay http.Handler) http.Handler { return relay }

// buffering passes on only whole bodies of at most limit bytes, as nginx does.
func buffering(limit int64) func(http.Handler) http.Handler {
	return func(relay http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(r.Body)
			switch {
			case err != nil:
			case int64(len(body)) > limit:
				w.WriteHeader(http.StatusRequestEntityTooLarge)
			default:
				r.Body = io.NopCloser(bytes.NewReader(body))
				relay.ServeHTTP(w, r)
			}
		})
	}
}

func TestBreakingLine(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	for name, proxy := range map[string]func(http.Handler) http.Handler{"direct": direct, "buffering proxy": buffering(1 << 20)} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				l := relayOverLine(t, proxy)
				l.SetRates(500*slownet.Kbit, 500*slownet.Kbit)
				id, data := upload.NewID(), random(6<<20)
				breaks := l.breakEvery(t, 20*time.Second)
				for _, transfer := range []func(){func() { must(t, l.put(t, id, data)) }, func() { l.wantContent(t, id, data) }} {
					breaks.Store(0)
					up, down := l.Carried()
					transfer()
					upAfter, downAfter := l.Carried()
					extra := upAfter - up + downAfter - down - int64(len(data))
					t.Logf("%d extra bytes for %d breaks", extra, breaks.Load())
					if breaks.Load() < 4 || extra > breaks.Load()*128<<10 || extra > int64(len(data))/20 {
						t.Errorf("%d extra bytes for %d breaks", extra, breaks.Load())
					}
				}
			})
		})
	}
}

func TestSmallRequestsPassATransfer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := relayOverLine(t, direct)
		l.SetRates(128*slownet.Kbit, 128*slownet.Kbit)
		id, data := upload.NewID(), random(1<<20)
		done := make(chan error, 1)
		go func() {
			err := l.put(t, id, data)
			if err == nil {
				_, err = l.get(t, id, 0, len(data))
			}
			done <- err
		}()
		for len(done) == 0 {
			start := time.Now()
			must(t, l.relays.CheckInbox(t.Context(), lineURL, now())) // about 5 KB, like a text
			if took := time.Since(start); took > 2*time.Second {
				t.Fatalf("a request took %s beside the transfer", took)
			}
			time.Sleep(5 * time.Second)
		}
		must(t, <-done)
	})
}

func TestLongPathNeedsFewRoundTrips(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const roundTrip = 40 * time.Millisecond
		l := relayOverLine(t, func(relay http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				time.Sleep(roundTrip)
				relay.ServeHTTP(w, r)
			})
		})
		id, data := upload.NewID(), random(32<<20)
		start := time.Now()
		must(t, l.put(t, id, data))
		up := time.Since(start)
		l.wantContent(t, id, data)
		if down := time.Since(start) - up; up > 8*roundTrip || down > 4*roundTrip {
			t.Errorf("the upload took %d round trips and the download %d", up/roundTrip, down/roundTrip)
		}
		if up, down := l.Carried(); up+down > int64(len(data))*201/100 {
			t.Errorf("%d bytes up and %d down for %d", up, down, len(data))
		}
	})
}

func TestProxyWithALowerBodyLimit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		l := relayOverLine(t, buffering(100<<10))
		id, data := upload.NewID(), random(2<<20)
		must(t, l.put(t, id, data))
		l.wantContent(t, id, data)
	})
	bubble.Test(t, func(t *testing.T) {
		l := relayOverLine(t, buffering(30<<10))
		wantError(t, l.put(t, upload.NewID(), random(1<<20)), upload.ErrRefused)
	})
}
