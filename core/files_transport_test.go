package core_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/filestream"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/proto/uploadapi"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (p *uploadPair) failUploads(status int) {
	p.intercept(func(r *http.Request) (*http.Response, error) {
		if r.Body != nil {
			r.Body.Close()
		}
		return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader("<h1>error</h1>"))}, nil
	})
}

func TestFileReturnsToAnUploadWhenPartsFailToo(t *testing.T) {
	testsize.Long(t)
	for name, status := range map[string]int{"refused": http.StatusForbidden, "outage": http.StatusBadGateway} {
		t.Run(name, func(t *testing.T) {
			p := newUploadPair(t)
			p.network.maxBody = 1 << 20
			p.failUploads(status)
			content := randomContent(2 * filepart.Size)
			id := p.queue(content)
			if err := p.alice.SendFiles(t.Context()); !errors.Is(err, delivery.ErrBodyLimit) || p.file(p.alice, id).TooLargeFor == "" {
				t.Fatalf("with both transports failing, the error is %v and alice sees %+v", err, p.file(p.alice, id))
			}
			p.onContent.Store(nil)
			p.finish(id, content)
		})
	}
}

func TestFileGoesInPartsIfTheRelayCannotStoreUploads(t *testing.T) {
	testsize.Long(t)
	p := newUploadPair(t)
	p.failUploads(http.StatusInternalServerError)
	content := randomContent(filepart.Size)
	p.finish(p.queue(content), content)
}

// TestUploadCompletesConfirmedParts fills the window of an offline recipient with parts.
func TestUploadCompletesConfirmedParts(t *testing.T) {
	testsize.Long(t)
	p := newUploadPair(t)
	p.network.noRoom = true
	p.failUploads(http.StatusForbidden)
	content := randomContent(14*filepart.Size + 1)
	id := p.queue(content)
	p.must(p.alice.SendFiles(t.Context()))
	p.onContent.Store(nil)
	p.must(p.alice.SendFiles(t.Context()))
	if f := p.file(p.alice, id); f.State != core.StateRelayed {
		t.Fatalf("alice sees %+v", f)
	}
	p.bob.pull()
	if p.wantReceived(id, content); p.network.parts != 12 || p.down.Load() != filestream.SealedSize(2*filepart.Size+1) {
		t.Errorf("%d parts were posted and %d bytes downloaded", p.network.parts, p.down.Load())
	}
	p.finish(id, content)
}

// receiveOnly is the network of a recipient that can neither download nor answer.
type receiveOnly struct{}

func (receiveOnly) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasPrefix(r.URL.Path, "/v1/send") || strings.HasPrefix(r.URL.Path, uploadapi.Path) {
		return nil, errors.New("unreachable")
	}
	return loopbackTransport.RoundTrip(r)
}

// withoutRelay is a network on which one relay is unreachable.
type withoutRelay struct{ *relay }

func (w withoutRelay) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(w.url, r.URL.Host) {
		return loopbackTransport.RoundTrip(r)
	}
	if r.Body != nil {
		r.Body.Close()
	}
	return nil, errors.New("unreachable")
}

// newPairOnTwoRelays returns contacts whose relay field is Alice's relay.
func newPairOnTwoRelays(t *testing.T, own, other *relay) *filePair {
	p := &filePair{t: t, relay: own, alice: newAgent(t, own, open()), bob: newAgent(t, other, open())}
	for _, a := range []*agent{p.alice, p.bob} {
		a.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, file.Manifest()) })
	}
	befriendAcross(p.alice, p.bob)
	return p
}

func TestFileDoesNotDependOnTheSendersRelay(t *testing.T) {
	t.Parallel()
	p := newPairOnTwoRelays(t, newRelay(t), newRelay(t))
	content := randomContent(filepart.Size)
	id := p.queue(content)
	p.must(p.alice.SendFiles(t.Context()))
	if f := p.file(p.alice, id); f.State != core.StateRelayed || f.Offered || f.WaitsFor != core.WaitsForRecipient {
		t.Fatalf("alice sees %+v", f)
	}
	p.bob.reopen(func(c *core.Config) { c.Transport = withoutRelay{p.relay} })
	_, _ = p.bob.Pull(t.Context(), 0, nil) // its receipts fail
	p.wantReceived(id, content)
}

// Earlier releases upload to the sender's relay for every recipient.
func TestOfferAtTheSendersRelayIsDownloaded(t *testing.T) {
	p := newUploadPair(t)
	content := randomContent(filepart.Size)
	id, o := p.offer(content)
	p.bob.moveTo(newRelay(t))
	p.injectOffer(id, o)
	p.bob.pull()
	p.wantReceived(id, content)
}

func TestUploadArrivesAfterTheSendersDescriptorHasExpired(t *testing.T) {
	p := newUploadPair(t)
	content := randomContent(filepart.Size)
	own, err := p.alice.LocalAgent(t.Context())
	p.must(err)
	p.relay.ahead.Add(own.ExpiresAt - p.relay.clock() - 3*86400)
	p.bob.upkeep()
	id, _ := p.offer(content)
	p.relay.ahead.Add(3*86400 + 3600)
	_, _ = p.bob.Pull(t.Context(), 0, nil) // its receipts fail
	p.wantReceived(id, content)
}

func TestOfferedFileArrivesAfterItsSenderHasUnregistered(t *testing.T) {
	p := newUploadPair(t)
	content := randomContent(filepart.Size + 1)
	id, o := p.offer(content)
	_, err := p.alice.Unregister(t.Context())
	if p.must(err); p.atRelay(o) {
		t.Error("the upload is still at the relay")
	}
	p.wantState(p.alice, id, core.StateRelayed)
	_, _ = p.bob.Pull(t.Context(), 0, nil) // its receipts fail
	p.wantReceived(id, content)
}

func TestContentFollowsItsOfferToTheSecondRelay(t *testing.T) {
	testsize.Long(t)
	p, second := newUploadPair(t), newRelay(t)
	p.bob.reopen(func(c *core.Config) { c.MoreRelays = []string{second.url} })
	p.bob.publish(true)
	_, err := p.alice.Lookup(t.Context(), p.bob.ACEID())
	p.must(err)
	content := randomContent(filepart.Size)
	id, _ := p.offer(content)
	for _, a := range []*agent{p.alice, p.bob} {
		a.reopen(func(c *core.Config) { c.Transport = withoutRelay{p.relay} })
	}
	p.relay.ahead.Add(30)
	p.must(p.alice.SendFiles(t.Context()))
	_, _ = p.bob.Pull(t.Context(), 0, nil) // its receipts fail
	p.wantReceived(id, content)
}

func TestLostUploadWaitsForItsSenderUntilItExpires(t *testing.T) {
	p := newUploadPair(t)
	id, o := p.offer(randomContent(filepart.Size))
	p.must(p.uploads().Release(t.Context(), o.Relay, o.UploadID, p.relay.clock()))
	p.relay.ahead.Add(4 * 86400)
	_, err := p.bob.PullMessages(t.Context(), 0, nil)
	if p.must(err); p.file(p.bob, id).WaitsFor != core.WaitsForRecipient {
		t.Errorf("before the download, bob sees %+v", p.file(p.bob, id))
	}
	if p.bob.pull(); p.file(p.bob, id).WaitsFor != core.WaitsForSender || !p.hasFinding(p.bob, "download_failing") {
		t.Errorf("bob sees %+v, or his status does not name the file", p.file(p.bob, id))
	}
	p.relay.ahead.Add(4 * 86400)
	p.wantState(p.bob, id, core.StateExpired)
}

func TestDroppedUploadIsBegunAgain(t *testing.T) {
	p := newUploadPair(t)
	var once sync.Once
	p.intercept(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut {
			once.Do(func() {
				if err := p.uploads().Release(t.Context(), p.relay.url, strings.TrimPrefix(r.URL.Path, uploadapi.Path+"/"), p.relay.clock()); err != nil {
					t.Error(err)
				}
			})
		}
		return loopbackTransport.RoundTrip(r)
	})
	content := randomContent(filepart.Size)
	if p.finish(p.queue(content), content); p.network.parts > 0 {
		t.Errorf("%d parts were posted", p.network.parts)
	}
}

func TestPendingOfferRenewsItsUploadWithoutContent(t *testing.T) {
	p := newUploadPair(t)
	id, _ := p.offer(randomContent(filepart.Size))
	var methods []string
	p.intercept(func(r *http.Request) (*http.Response, error) {
		methods = append(methods, r.Method)
		return loopbackTransport.RoundTrip(r)
	})
	p.relay.ahead.Add(86400)
	for range 2 {
		p.must(p.alice.SendFiles(t.Context()))
	}
	if p.wantState(p.alice, id, core.StateRelayed); strings.Join(methods, " ") != http.MethodPost {
		t.Errorf("the requests are %v", methods)
	}
}

func TestFileWhoseContentIsAlwaysRefusedExpires(t *testing.T) {
	testsize.Long(t)
	p := newFilePair(t)
	p.network.maxBody = 1 << 20
	content := randomContent(filepart.Size)
	id := p.queue(content)
	for _, state := range []string{core.StateQueued, core.StateExpired} {
		_ = p.alice.SendFiles(t.Context()) // the proxy refuses the part
		p.relay.ahead.Add(4 * 86400)
		p.bob.upkeep()
		p.alice.upkeep()
		p.wantState(p.alice, id, state)
	}
	p.network.maxBody = 0
	_, err := p.alice.Revive(t.Context(), id)
	p.must(err)
	p.round()
	p.wantReceived(id, content)
}

func TestRecipientForgetsAnIdleOffer(t *testing.T) {
	p := newUploadPair(t)
	id, o := p.offer(randomContent(filepart.Size))
	p.must(p.uploads().Release(t.Context(), o.Relay, o.UploadID, p.relay.clock()))
	p.bob.pull()
	for _, state := range []string{core.StateReceiving, ""} {
		p.relay.ahead.Add(4 * 86400)
		p.bob.upkeep()
		p.wantState(p.bob, id, state)
	}
}

func TestBlockWithdrawsAnUploadUntilTheUnblock(t *testing.T) {
	p := newUploadPair(t)
	content := randomContent(filepart.Size)
	id, o := p.offer(content)
	_, err := p.alice.Block(t.Context(), p.bob.ACEID())
	p.must(err)
	p.alice.pull()
	p.up.Store(0)
	if p.must(p.alice.SendFiles(t.Context())); p.atRelay(o) || p.up.Load() > 0 || p.network.parts > 0 {
		t.Fatalf("the upload is still at the relay, or %d bytes and %d parts have left", p.up.Load(), p.network.parts)
	}
	_, err = p.alice.Unblock(t.Context(), p.bob.ACEID())
	p.must(err)
	p.round()
	p.wantReceived(id, content)
}

func TestOfferedFileArrivesAfterItsSenderHasMoved(t *testing.T) {
	testsize.Long(t)
	p := newUploadPair(t)
	content := randomContent(filepart.Size)
	id, _ := p.offer(content)
	p.alice.moveTo(newRelay(t))
	p.alice.upkeep()
	p.must(p.alice.SendFiles(t.Context()))
	p.bob.pull()
	p.wantReceived(id, content)
	if p.down.Load() > 0 {
		t.Error("bob has downloaded from a relay that alice has left")
	}
}
