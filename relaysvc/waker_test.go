package relaysvc

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// TestWakesGoThroughNoProxy checks that wakes ignore proxy variables. A proxy
// would resolve the gateway's name itself and bypass the address policy. Other
// tests cannot show this, because loopback requests never use a proxy.
func TestWakesGoThroughNoProxy(t *testing.T) {
	t.Parallel()
	if newWakeClient(Config{}).Transport.(*http.Transport).Proxy != nil {
		t.Error("wakes may go to a proxy")
	}
}

// TestWakeAddresses checks that the relay sends no request to a blocked address
// under any name, and does not retry a blocked gateway.
func TestWakeAddresses(t *testing.T) {
	t.Parallel()
	reached := 0
	gateway := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached++ }))
	defer gateway.Close()
	port := gateway.URL[strings.LastIndexByte(gateway.URL, ':'):]
	for _, c := range []struct {
		development bool
		host        string
		reached     bool
	}{
		{true, "127.0.0.1", true}, {true, "localhost", true},
		{false, "127.0.0.1", false}, {false, "localhost", false}, {false, "[::ffff:127.0.0.1]", false},
	} {
		w := newWaker(Config{Development: c.development, Timeouts: Timeouts{Wake: 20 * time.Second}}, nil, nil, slog.New(slog.DiscardHandler), nil)
		before := reached
		_, err := w.post(t.Context(), relaydb.Wake{WakeTarget: relaydb.WakeTarget{Gateway: "http://" + c.host + port, Token: "token"}})
		w.client.CloseIdleConnections()
		if errors.Is(err, fault.BlockedAddress) == c.reached || reached > before != c.reached {
			t.Errorf("%s in development %v: reached %v, error %v", c.host, c.development, reached > before, err)
		}
		if !c.reached && again(0, err) {
			t.Errorf("%s is tried again", c.host)
		}
	}
}

// The policy is asked directly, so that a bug cannot cause a real connection.
func TestWakePolicyBlocksPrivateAddresses(t *testing.T) {
	t.Parallel()
	for address, development := range map[string]bool{"169.254.169.254": true, "10.0.0.1": true, "fd00::1": true, "::1": false} {
		if newWakeDialer(Config{Development: development}).Allowed(netip.MustParseAddr(address)) {
			t.Errorf("%s is allowed (development: %v)", address, development)
		}
	}
}

// droppingConn drops its writes while dropping is set, like a broken network path.
type droppingConn struct {
	net.Conn
	dropping *atomic.Bool
}

func (c droppingConn) Write(p []byte) (int, error) {
	if c.dropping.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// pipeListener accepts the connections that are put into conns.
type pipeListener struct{ conns chan net.Conn }

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}
func (l pipeListener) Close() error   { close(l.conns); return nil }
func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func TestWakerReplacesADeadHTTP2Connection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var http2 http.Protocols
		http2.SetUnencryptedHTTP2(true)
		ln := pipeListener{make(chan net.Conn)}
		gateway := &http.Server{Protocols: &http2, Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		go gateway.Serve(ln)
		defer gateway.Close()

		var c Config
		c.Timeouts.SetDefaults(false)
		w := newWaker(c, nil, nil, slog.New(slog.DiscardHandler), nil)
		defer w.client.CloseIdleConnections()
		var dropping *atomic.Bool // of the newest connection
		transport := w.client.Transport.(*http.Transport)
		transport.Protocols = &http2
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			ln.conns <- server
			dropping = new(atomic.Bool)
			return droppingConn{client, dropping}, nil
		}
		post := func() error {
			_, err := w.post(t.Context(), relaydb.Wake{WakeTarget: relaydb.WakeTarget{Gateway: "http://gateway.test", Token: "token"}})
			return err
		}
		if err := post(); err != nil {
			t.Fatal(err)
		}
		dropping.Store(true)
		if post() == nil {
			t.Fatal("a wake went through a dead connection")
		}
		time.Sleep(c.Timeouts.Wake + time.Second) // less than the idle timeout
		if err := post(); err != nil {
			t.Errorf("the dead connection is still in use: %v", err)
		}
	})
}

// TestWakeTimeout checks that a request to a gateway times out.
func TestWakeTimeout(t *testing.T) {
	end := make(chan struct{})
	gateway := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-end }))
	defer gateway.Close()
	defer close(end)
	w := newWaker(Config{Development: true, Timeouts: Timeouts{Wake: 10 * time.Millisecond}}, nil, nil, slog.New(slog.DiscardHandler), nil)
	defer w.client.CloseIdleConnections()
	_, err := w.post(context.Background(), relaydb.Wake{WakeTarget: relaydb.WakeTarget{Gateway: gateway.URL, Token: "token"}})
	if !errors.Is(err, context.DeadlineExceeded) || !again(0, err) {
		t.Fatalf("got %v", err)
	}
}

// TestNotes checks that a send notifies the waker without blocking, even when
// there are too many notes to keep.
func TestNotes(t *testing.T) {
	t.Parallel()
	listening := map[string]bool{"listens": true}
	w := newWaker(Config{}, nil, func(id string) bool { return listening[id] }, slog.New(slog.DiscardHandler), nil)
	if noted, all := w.take(); len(noted) != 0 || !all {
		t.Fatalf("at the start: %v, all %v", noted, all)
	}
	for _, id := range []string{"a", "listens", "a"} {
		w.note(id)
	}
	if noted, all := w.take(); len(noted) != 1 || noted[0] != "a" || all {
		t.Fatalf("%v, all %v", noted, all)
	}
	for i := range maxNoted + 1 {
		w.note(strconv.Itoa(i))
	}
	if noted, all := w.take(); len(noted) != maxNoted || !all {
		t.Fatalf("%d, all %v", len(noted), all)
	}
	if noted, all := w.take(); len(noted) != 0 || all {
		t.Fatalf("taken twice: %d, all %v", len(noted), all)
	}
	var none *waker
	none.note("a") // where wake hints are not offered
}

// TestNotesRest checks that notes arriving during the waker's pause are
// deduplicated into one store query, and that a note after the pause is handled
// at once.
func TestNotesRest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var mu sync.Mutex
		var looks []string
		w := newWaker(Config{Clock: func() int64 { return 1 }}, nil, func(string) bool { return false }, slog.New(slog.DiscardHandler), nil)
		w.unwoken = func(_ context.Context, noted []string, _ int64) ([]string, error) {
			mu.Lock()
			defer mu.Unlock()
			slices.Sort(noted)
			looks = append(looks, strings.Join(noted, " "))
			if len(looks) == 2 {
				return nil, errors.New("the store fails")
			}
			return nil, nil
		}
		go w.watch(ctx)
		want := func(all ...string) {
			t.Helper()
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(looks, all) {
				t.Fatalf("looks %q, want %q", looks, all)
			}
		}
		want("") // a full scan
		for _, id := range []string{"a", "b", "a"} {
			w.note(id)
			want("")
		}
		time.Sleep(noteRest)
		want("", "a b")
		time.Sleep(noteRest + wakeMaxSleep) // after the failure
		want("", "a b", "")
		time.Sleep(noteRest)
		w.note("c")
		want("", "a b", "", "c")
		w.note("d")
		stop()
		want("", "a b", "", "c")
	})
}

func TestWakeGateways(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		listed      []string
		development bool
		valid       bool
		accepts     string
		refuses     string
	}{
		{[]string{"https://push.example/a"}, false, true, "https://push.example/a", "https://push.example/b"},
		{[]string{AnyGateway}, false, true, "https://push.example", ""},
		{[]string{LoopbackGateways}, true, true, "http://127.0.0.1:1/x", "https://push.example"},
		{[]string{LoopbackGateways}, true, true, "http://[::1]:1", "https://localhost.example"},
		{[]string{LoopbackGateways}, false, false, "", ""},
		{[]string{"http://127.0.0.1:1"}, true, true, "http://127.0.0.1:1", "http://127.0.0.1:2"},
		{[]string{"http://127.0.0.1:1"}, false, false, "", ""},
		{[]string{"https://push.example/"}, false, false, "", ""},
		{[]string{""}, false, false, "", ""},
	} {
		config := Config{WakeGateways: c.listed, Development: c.development}
		if err := config.checkGateways(); (err == nil) != c.valid {
			t.Errorf("%v: %v", c.listed, err)
		}
		if c.accepts != "" && !config.acceptsGateway(c.accepts) || c.refuses != "" && config.acceptsGateway(c.refuses) {
			t.Errorf("%v: accepts %q or refuses %q", c.listed, c.refuses, c.accepts)
		}
	}
}
