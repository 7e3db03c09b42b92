package upload_test

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/ace-toolkit/ace/core/internal/upload"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

func TestMain(m *testing.M) {
	testsize.Tune()
	testnet.DisableDNS()
	goleak.VerifyTestMain(m)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func now() int64 { return time.Now().Unix() }

func listen(t testing.TB) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { ln.Close() })
	return ln
}

// relay is a running relay.
type relay struct {
	*relaysvc.Server
	config  relaysvc.Config
	address string // of its own listener
	url     string // its public URL
	stop    func()
}

// startRelay serves c on loopback. Without a public URL, it takes that of the listener.
func startRelay(t testing.TB, c relaysvc.Config) *relay {
	t.Helper()
	ln := listen(t)
	r := &relay{address: ln.Addr().String(), url: c.PublicURL}
	if r.url == "" {
		r.url = "http://" + r.address
	}
	if c.DBPath == "" {
		c.DBPath = filepath.Join(t.TempDir(), "data", "relay.db")
	}
	if c.Limits.DiskFloor == 0 {
		c.Limits.DiskFloor = 1
	}
	c.Development, r.config = true, c
	var err error
	r.Server, err = relaysvc.New(c)
	must(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error)
	go func() { served <- r.Serve(ctx, ln) }()
	r.stop = sync.OnceFunc(func() {
		cancel()
		must(t, <-served)
		must(t, r.Close())
	})
	t.Cleanup(r.stop)
	return r
}

func newIdentity(t testing.TB) *kel.Identity {
	t.Helper()
	root, next, signer := suite.NewSigningKey(suite.NewSeed()), suite.NewSigningKey(suite.NewSeed()), suite.NewSigningKey(suite.NewSeed())
	state, err := kel.Incept(root, kel.Commitment(wire.SchemeMLDSA65, next.PublicKey()), now()-1000)
	must(t, err)
	state, err = state.Delegate(root, signer.PublicKey(), now()-1000, 0)
	must(t, err)
	return kel.NewIdentity(state, signer)
}

// user is a client with an identity, and the URL of its relay.
type user struct {
	*upload.Client
	relays *relayclient.Client
	id     *kel.Identity
	url    string
}

func newUser(t testing.TB, url string, c relayclient.Config) *user {
	c.URLs = wire.Development
	client := relayclient.New(c)
	t.Cleanup(client.Close)
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	return &user{client.Uploads(), client, c.Identity, url}
}

// register returns a new identity that is registered at url.
func register(t testing.TB, url string) *user {
	t.Helper()
	u := newUser(t, url, relayclient.Config{Identity: newIdentity(t)})
	_, err := u.relays.Register(t.Context(), url, now())
	must(t, err)
	return u
}

func random(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(data)
	return data
}

func content(id string, data []byte) upload.Content {
	return upload.Content{ID: id, Data: bytes.NewReader(data), Size: int64(len(data)), Recipients: 1}
}

func (u *user) put(t testing.TB, id string, data []byte) error {
	return u.Put(t.Context(), u.url, content(id, data), now)
}

func (u *user) get(t testing.TB, id string, offset, size int) ([]byte, error) {
	body, err := u.Get(t.Context(), u.url, id, int64(offset), int64(size))
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

func (u *user) wantContent(t testing.TB, id string, want []byte) {
	t.Helper()
	got, err := u.get(t, id, 0, len(want))
	must(t, err)
	if !bytes.Equal(got, want) {
		t.Fatalf("the download of %d bytes differs from the upload of %d", len(got), len(want))
	}
}
