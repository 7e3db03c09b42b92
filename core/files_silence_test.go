package core_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
	"github.com/ace-toolkit/ace/internal/proto/uploadapi"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// stallingNetwork leaves the requests that match unanswered.
type stallingNetwork struct {
	matches atomic.Pointer[func(*http.Request) bool]
}

func (n *stallingNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	if matches := n.matches.Load(); matches == nil || !(*matches)(r) {
		return loopbackTransport.RoundTrip(r)
	}
	if <-r.Context().Done(); r.Body != nil {
		r.Body.Close()
	}
	return nil, r.Context().Err()
}

func TestFileWhenTheSharedRelayIsUnresponsive(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	for name, c := range map[string]struct {
		stalls func(r *http.Request, own bool) bool
		// Both runs have a timeout of 20 s. The network works in the second if it recovers.
		recovers, firstRunRelays, uploaded bool
	}{
		"only the shared relay":  {stalls: func(_ *http.Request, own bool) bool { return own }, firstRunRelays: true},
		"only the content":       {stalls: func(r *http.Request, _ bool) bool { return strings.HasPrefix(r.URL.Path, uploadapi.Path+"/") }},
		"the machine is offline": {stalls: func(*http.Request, bool) bool { return true }, recovers: true, uploaded: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				shared, second, network := newPipeRelay(t), newPipeRelay(t), &stallingNetwork{}
				p := &filePair{t: t, relay: shared, alice: newAgent(t, shared, open()), bob: newAgent(t, shared, open())}
				for _, a := range []*agent{p.alice, p.bob} {
					a.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, file.Manifest()) })
				}
				p.bob.reopen(func(c *core.Config) { c.MoreRelays = []string{second.url} })
				befriendAcross(p.alice, p.bob)
				p.alice.reopen(func(c *core.Config) { c.Transport = network })
				content := randomContent(filepart.Size)
				id := p.queue(content)
				network.matches.Store(new(func(r *http.Request) bool { return c.stalls(r, strings.HasSuffix(p.relay.url, r.URL.Host)) }))
				run := func() error {
					ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
					defer cancel()
					return p.alice.SendFiles(ctx)
				}
				err := run()
				if cut, ok := errors.AsType[*fileoffer.Interrupted](err); c.firstRunRelays {
					p.must(err)
					p.wantState(p.alice, id, core.StateRelayed)
				} else if !ok || cut.Relay != p.relay.url || !errors.Is(err, context.DeadlineExceeded) {
					t.Fatalf("the error does not name the shared relay: %v", err)
				}
				if c.recovers {
					network.matches.Store(nil)
				}
				p.must(run())
				if f := p.file(p.alice, id); f.State != core.StateRelayed || f.Offered != c.uploaded {
					t.Fatalf("alice sees %+v", f)
				}
				network.matches.Store(nil)
				p.bob.pull()
				p.wantReceived(id, content)
			})
		})
	}
}

func TestRetryOfAnExpiredOfferUsesParts(t *testing.T) {
	testsize.Long(t)
	p := newUploadPair(t)
	content := randomContent(filepart.Size)
	id, _ := p.offer(content)
	p.bob.reopen(func(c *core.Config) { c.Transport = receiveOnly{} })
	for range 2 { // Alice does not run before the expiry
		_, _ = p.bob.Pull(t.Context(), 0, nil) // its receipts fail
		p.relay.ahead.Add(4 * 86400)
		p.bob.publish(true)
	}
	p.alice.upkeep()
	p.wantState(p.alice, id, core.StateExpired)
	_, err := p.alice.Revive(t.Context(), id)
	p.must(err)
	p.must(p.alice.SendFiles(t.Context()))
	_, _ = p.bob.Pull(t.Context(), 0, nil)
	p.wantReceived(id, content)
}
