package core_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/filestream"
	"github.com/ace-toolkit/ace/core/internal/upload"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
	"github.com/ace-toolkit/ace/internal/proto/uploadapi"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

// uploadPair is a filePair whose relay takes uploads. It counts their bytes, and lets a test
// change the requests for them.
type uploadPair struct {
	*filePair
	up, down atomic.Int64
	// onContent, if set, answers the requests for one upload.
	onContent atomic.Pointer[func(*http.Request) (*http.Response, error)]
}

func newUploadPair(t *testing.T, changes ...func(*relaysvc.Config)) *uploadPair {
	p := &uploadPair{filePair: newFilePair(t, append([]func(*relaysvc.Config){withUploads}, changes...)...)}
	for _, a := range []*agent{p.alice, p.bob} {
		a.reopen(func(c *core.Config) { c.Transport = p })
	}
	return p
}

func (p *uploadPair) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasPrefix(r.URL.Path, uploadapi.Path+"/") {
		return p.network.RoundTrip(r)
	}
	do := loopbackTransport.RoundTrip
	if hook := p.onContent.Load(); hook != nil {
		do = *hook
	}
	res, err := do(r)
	if p.up.Add(r.ContentLength); err == nil && r.Method == http.MethodGet && res.StatusCode < 300 {
		p.down.Add(res.ContentLength)
	}
	return res, err
}

func (p *uploadPair) intercept(f func(*http.Request) (*http.Response, error)) { p.onContent.Store(&f) }

// changeDownloads passes the body of each download through change.
func (p *uploadPair) changeDownloads(change func(*http.Request, io.Reader) io.Reader) {
	p.intercept(func(r *http.Request) (*http.Response, error) {
		res, err := loopbackTransport.RoundTrip(r)
		if err == nil && r.Method == http.MethodGet {
			res.Body = struct {
				io.Reader
				io.Closer
			}{change(r, res.Body), res.Body}
		}
		return res, err
	})
}

// stallDownloads makes downloads hang until they are cancelled or the result is closed. It
// also returns a channel that is closed when the first one hangs.
func (p *uploadPair) stallDownloads() (stalled <-chan struct{}, resume chan struct{}) {
	started, resume := make(chan struct{}), make(chan struct{})
	once := sync.OnceFunc(func() { close(started) })
	p.intercept(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodGet {
			once()
			select {
			case <-resume:
			case <-r.Context().Done():
			}
		}
		return loopbackTransport.RoundTrip(r)
	})
	return started, resume
}

// offer uploads content for Bob, and returns its ID and what Alice has offered.
func (p *uploadPair) offer(content []byte) (id string, o fileoffer.Offer) {
	p.t.Helper()
	id = p.queue(content)
	return id, p.upload(id)
}

// upload uploads a queued file, and returns what Alice has offered.
func (p *uploadPair) upload(id string) (o fileoffer.Offer) {
	p.t.Helper()
	p.must(p.alice.SendFiles(p.t.Context()))
	p.must(p.alice.Store().View(p.t.Context(), func(tx *store.Tx) error {
		f, _, err := tx.SentFile(p.bob.ACEID(), id)
		if f.Source == nil {
			return errors.New("the file was not uploaded")
		}
		o = fileoffer.Offer{Relay: f.Source.Relay, UploadID: f.Source.UploadID, Key: f.Key}
		return err
	}))
	o.File = p.file(p.alice, id).Info
	return o
}

// injectOffer gives Bob an offer that Alice has signed, without reading his inbox.
func (p *uploadPair) injectOffer(id string, o fileoffer.Offer) {
	p.t.Helper()
	peer, err := p.alice.Lookup(p.t.Context(), p.bob.ACEID())
	p.must(err)
	key, err := suite.ParseEncapsulationKey(peer.Descriptor.Prekey)
	p.must(err)
	content := packet.Content{Type: fileoffer.ID, SchemaDigest: fileoffer.Manifest().Messages[0].Digest, Body: o.Body(), Prekey: key.PublicKey()}
	plaintext, err := content.Canonical()
	p.must(err)
	sealed, err := packet.Seal(p.alice.config.Identity, p.bob.ACEID(), id, p.relay.clock(), plaintext, key)
	p.must(err)
	_, _, err = p.bob.ReceiveDirect(p.t.Context(), sealed, nil)
	p.must(err)
}

func (p *uploadPair) uploads() *upload.Client {
	client := relayclient.New(relayclient.Config{Identity: p.alice.config.Identity, URLs: wire.Development, Configured: []string{p.relay.url}})
	p.t.Cleanup(client.Close)
	return client.Uploads()
}

func (p *uploadPair) atRelay(o fileoffer.Offer) bool {
	p.t.Helper()
	r, err := p.uploads().Get(p.t.Context(), o.Relay, o.UploadID, 0, filestream.SealedSize(o.File.Size))
	if errors.Is(err, upload.ErrGone) {
		return false
	}
	p.must(err)
	return r.Close() == nil
}

// finish runs rounds until Alice has the receipt, and checks the content.
func (p *uploadPair) finish(id string, content []byte) {
	p.t.Helper()
	for round := 0; p.file(p.alice, id).State != core.StateDelivered; round++ {
		if p.round(); round == 8 {
			p.t.Fatalf("the transfer is stuck: alice sees %+v, bob %+v", p.file(p.alice, id), p.file(p.bob, id))
		}
	}
	p.wantReceived(id, content)
	p.wantBlobs(p.alice, 0)
}

func TestUploadedFileIsOneMessage(t *testing.T) {
	testsize.Concurrent(t)
	p := newUploadPair(t)
	for i, size := range []int{filestream.Chunk + 1, 2 * filestream.Chunk, filepart.Size, filepart.Size + 1, 3*filepart.Size - 1} {
		p.up.Store(0)
		content := randomContent(size)
		id, o := p.offer(content)
		if f := p.file(p.alice, id); f.State != core.StateRelayed || f.Unsent {
			t.Fatalf("%d bytes: alice sees %+v", size, f)
		}
		if events := fmt.Sprint(p.bob.pull(), p.alice.pull()); events != "[message] [receipt]" {
			t.Fatalf("%d bytes: events %s", size, events)
		}
		p.finish(id, content)
		if p.atRelay(o) || p.network.parts > 0 || p.up.Load() > int64(size)*101/100 {
			t.Errorf("%d bytes: still at the relay, or %d parts and %d uploaded bytes", size, p.network.parts, p.up.Load())
		}
		m, err := p.bob.FindMessage(t.Context(), id, p.alice.ACEID())
		if p.must(err); m.Type != file.ID || !m.Body.Equal(o.File.Body()) {
			t.Errorf("%d bytes: bob has the message %+v", size, m)
		}
		for _, path := range p.wantBlobs(p.bob, i+1) {
			if stored, _ := os.ReadFile(path); bytes.Contains(stored, randomContent(32)) {
				t.Error("a file is stored in clear")
			}
		}
	}
}

func TestSeveralRecipientsShareOneUpload(t *testing.T) {
	p := newUploadPair(t)
	carol := newAgent(t, p.relay, open())
	carol.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, file.Manifest()) })
	befriend(p.alice, carol)
	content := randomContent(2 * filepart.Size)
	staged, err := p.alice.StageFile(t.Context(), "a", bytes.NewReader(content))
	p.must(err)
	var ids []string
	for _, to := range []*agent{p.bob, carol} {
		out, err := p.alice.Enqueue(t.Context(), staged.Message(to.ACEID()))
		p.must(err)
		ids = append(ids, out.MessageID)
	}
	p.must(staged.Close())
	p.round() // Bob's receipt must not release what Carol needs
	if events := fmt.Sprint(carol.pull()); events != "[message]" || p.up.Load() > int64(len(content))*101/100 {
		t.Fatalf("carol's events are %s after %d uploaded bytes", events, p.up.Load())
	}
	p.alice.pull()
	p.finish(ids[0], content)
}

func TestFileFallsBackToParts(t *testing.T) {
	testsize.Long(t)
	forbidden := func(r *http.Request) (*http.Response, error) {
		if r.Body != nil {
			r.Body.Close()
		}
		return &http.Response{StatusCode: http.StatusForbidden, Body: io.NopCloser(strings.NewReader("<h1>403</h1>"))}, nil
	}
	onGet := func(get func(*http.Request) (*http.Response, error)) func(*uploadPair) {
		return func(p *uploadPair) {
			p.intercept(func(r *http.Request) (*http.Response, error) {
				if r.Method == http.MethodGet {
					return get(r)
				}
				return loopbackTransport.RoundTrip(r)
			})
		}
	}
	body := func(change func(io.Reader) io.Reader) func(*uploadPair) {
		return func(p *uploadPair) {
			p.changeDownloads(func(_ *http.Request, r io.Reader) io.Reader { return change(r) })
		}
	}
	for name, spoil := range map[string]func(*uploadPair){
		"a proxy refuses the upload":   func(p *uploadPair) { p.intercept(forbidden) },
		"a proxy refuses the download": onGet(forbidden),
		"no connection":                onGet(func(*http.Request) (*http.Response, error) { return nil, errors.New("unreachable") }),
		"wrong content":                body(func(r io.Reader) io.Reader { return io.MultiReader(strings.NewReader("x"), r) }),
		"no content":                   body(func(io.Reader) io.Reader { return strings.NewReader("") }),
		"endless content":              body(func(io.Reader) io.Reader { return endless{} }),
	} {
		t.Run(name, func(t *testing.T) {
			p := newUploadPair(t)
			spoil(p)
			content := randomContent(filepart.Size + 1)
			id := p.queue(content)
			if p.finish(id, content); p.network.parts != 1 {
				t.Errorf("the full part was posted %d times", p.network.parts)
			}
			p.wantBlobs(p.bob, 1)
		})
	}
	t.Run("above the quota", func(t *testing.T) {
		p := newUploadPair(t, func(c *relaysvc.Config) { c.Uploads.IdentityBytes = 1 << 20 })
		first, second := randomContent(filepart.Size), randomContent(filepart.Size+1)
		p.offer(first)
		if p.finish(p.queue(second), second); p.network.parts != 1 {
			t.Errorf("the full part was posted %d times", p.network.parts)
		}
	})
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestLostUploadIsRepeated(t *testing.T) {
	p := newUploadPair(t)
	content := randomContent(filepart.Size)
	id, o := p.offer(content)
	p.must(p.uploads().Release(t.Context(), o.Relay, o.UploadID, p.relay.clock()))
	if p.finish(id, content); p.network.parts > 0 || p.atRelay(o) {
		t.Errorf("%d parts were posted, or the upload is still at the relay", p.network.parts)
	}
}

func TestDownloadResumesInAnotherProcess(t *testing.T) {
	p := newUploadPair(t)
	content := randomContent(3 * filepart.Size)
	id, _ := p.offer(content)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var read atomic.Int64
	p.changeDownloads(func(_ *http.Request, r io.Reader) io.Reader {
		return readerFunc(func(b []byte) (int, error) {
			if read.Load() > int64(len(content))/2 {
				stop()
				return iotest.ErrReader(context.Canceled).Read(b)
			}
			n, err := r.Read(b)
			read.Add(int64(n))
			return n, err
		})
	})
	if _, err := p.bob.Pull(ctx, 0, nil); !errors.Is(err, context.Canceled) || p.file(p.bob, id).State != core.StateReceiving {
		t.Fatalf("the interrupted pull returns %v, and bob sees %+v", err, p.file(p.bob, id))
	}
	p.onContent.Store(nil)
	p.down.Store(0)
	p.bob.reopen(func(*core.Config) {})
	p.bob.pull()
	p.wantReceived(id, content)
	if repeated := read.Load() + p.down.Load() - filestream.SealedSize(int64(len(content))); repeated > 128<<10 {
		t.Errorf("%d bytes were downloaded twice", repeated)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestTextDoesNotWaitForADownload(t *testing.T) {
	testsize.Concurrent(t)
	for name, receive := range map[string]func(*agent, context.Context, func(core.Event)) error{
		"listen": (*agent).Listen,
		"pull": func(a *agent, ctx context.Context, on func(core.Event)) error {
			_, err := a.Pull(ctx, 0, on)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newUploadPair(t)
			stalled, resume := p.stallDownloads()
			content := randomContent(filepart.Size)
			id, _ := p.offer(content)
			ctx, stop := context.WithCancel(t.Context())
			messages, ended := make(chan string, 2), make(chan error, 1)
			go func() {
				ended <- receive(p.bob, ctx, func(e core.Event) {
					if e.Message != nil {
						messages <- e.Message.MessageID
					}
				})
			}()
			defer func() { stop(); <-ended }()
			<-stalled
			if text := p.alice.send(p.bob, "hello"); <-messages != text.MessageID {
				t.Fatal("the text is not the first message")
			}
			if close(resume); <-messages != id {
				t.Fatal("the file is not the second message")
			}
			p.wantReceived(id, content)
		})
	}
}

// TestTextArrivesBehindAFileOnABreakingLine cuts each response after 300 kB.
func TestTextArrivesBehindAFileOnABreakingLine(t *testing.T) {
	p := newUploadPair(t)
	content := randomContent(800_000)
	id := p.queue(content)
	p.must(p.alice.SendFiles(t.Context()))
	p.alice.send(p.bob, "call me")
	p.bob.reopen(func(c *core.Config) { c.Transport = breakingLine{} })
	if events := fmt.Sprint(p.bob.pull()); events != "[message message]" {
		t.Fatalf("events %s", events)
	}
	p.wantReceived(id, content)
}

type breakingLine struct{}

func (breakingLine) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := loopbackTransport.RoundTrip(r)
	if err == nil && (res.ContentLength < 0 || res.ContentLength > 300_000) {
		whole := &io.LimitedReader{R: res.Body, N: 300_000}
		res.Body = struct {
			io.Reader
			io.Closer
		}{readerFunc(func(p []byte) (int, error) {
			if whole.N == 0 {
				return 0, errors.New("the connection broke")
			}
			return whole.Read(p)
		}), res.Body}
	}
	return res, err
}

func TestOfferIsCheckedBeforeItsDownload(t *testing.T) {
	p := newUploadPair(t)
	content := randomContent(filepart.Size)
	p.must(p.bob.Follow(core.OwnerRules{MaxFileBytes: filepart.Size - 1}))
	id, o := p.offer(content)
	if p.round(); p.file(p.alice, id).Code != string(file.TooLarge) || p.down.Load() > 0 || p.atRelay(o) {
		t.Fatalf("alice sees %+v after a download of %d bytes", p.file(p.alice, id), p.down.Load())
	}

	p.must(p.bob.Follow(core.OwnerRules{}))
	p.intercept(func(r *http.Request) (*http.Response, error) {
		t.Errorf("bob has requested %s", r.URL)
		return nil, errors.New("unexpected")
	})
	o.Relay = newRelay(t).url // Alice's descriptor does not list it
	p.injectOffer(suite.NewMessageID(), o)
	if events := p.bob.pull(); len(events) > 0 {
		t.Errorf("events %v", events)
	}
}

func TestDownloadWithAnotherDigestIsRefused(t *testing.T) {
	p := newUploadPair(t)
	id, o := p.offer(randomContent(filepart.Size + 1))
	p.skipInbox(1)
	o.File.SHA256 = suite.Hex256(nil)
	p.injectOffer(id, o)
	if events := fmt.Sprint(p.round()); events != "[dropped receipt]" || p.file(p.alice, id).Code != string(file.DigestMismatch) {
		t.Errorf("events %s, and alice sees %+v", events, p.file(p.alice, id))
	}
	p.wantBlobs(p.bob, 0)
}

func TestDeliveredFileNeverChanges(t *testing.T) {
	for _, way := range []string{"upload", "parts"} {
		for _, state := range []string{"received", "quarantined", "restored"} {
			t.Run(way+"/"+state, func(t *testing.T) {
				p := newUploadPair(t)
				content := randomContent(filepart.Size + 10)
				other := bytes.Repeat([]byte{7}, len(content))
				_, forged := p.offer(other)
				p.skipInbox(1)
				if state == "quarantined" {
					p.must(p.bob.Follow(core.OwnerRules{Policy: policy.Policy{Rules: []policy.Rule{{Direction: policy.In, Do: policy.Deny}}}}))
				}
				sendParts := func(id string, content []byte) {
					p.injectPart(id, int64(len(content)), 0, content[:filepart.Size])
					p.injectPart(id, int64(len(content)), 1, content[filepart.Size:])
					p.injectMessage(id, content)
				}
				id := suite.NewMessageID()
				if way == "parts" {
					sendParts(id, content)
				} else {
					id, _ = p.offer(content)
					p.bob.pull()
				}
				folder := p.bob.config.StorePath + "-files"
				if state == "restored" { // a backup has no content; the owner copies it back later
					p.must(os.Rename(folder, folder+".away"))
					p.must(p.bob.Store().ReconcileFiles(t.Context(), nil))
				}
				p.injectOffer(id, forged)
				p.bob.pull()
				sendParts(id, other)
				p.inject(suite.NewMessageID(), filepart.CancelType, filepart.CancelBody(id))
				switch state {
				case "quarantined":
					_, err := p.bob.Release(t.Context(), 1)
					p.must(err)
				case "restored":
					p.must(os.Rename(folder+".away", folder))
				}
				p.wantReceived(id, content)
				p.wantBlobs(p.bob, 1)
			})
		}
	}
}

// TestPartsEndARunningDownload checks that a download cannot write to the file that parts
// have delivered meanwhile.
func TestPartsEndARunningDownload(t *testing.T) {
	p := newUploadPair(t)
	stalled, resume := p.stallDownloads()
	id, _ := p.offer(randomContent(100_000))
	pulled := make(chan error, 1)
	go func() {
		_, err := p.bob.Pull(t.Context(), 0, nil)
		pulled <- err
	}()
	<-stalled
	other := bytes.Repeat([]byte{7}, 100_000)
	p.injectPart(id, 100_000, 0, other)
	p.injectMessage(id, other)
	close(resume)
	p.must(<-pulled)
	p.wantReceived(id, other)
	p.wantBlobs(p.bob, 1)
}

func TestEndedFileLeavesNoUpload(t *testing.T) {
	testsize.Long(t)
	for name, end := range map[string]func(p *uploadPair, id string){
		"the sender cancels": func(p *uploadPair, id string) {
			p.must(p.alice.CancelFile(p.t.Context(), p.bob.ACEID(), id))
		},
		"the recipient cancels": func(p *uploadPair, id string) {
			p.must(p.bob.CancelFile(p.t.Context(), p.alice.ACEID(), id))
			p.alice.pull()
		},
		"abandoned before closing": func(p *uploadPair, id string) {
			_, err := p.alice.Abandon(p.t.Context(), id)
			p.must(err)
			p.alice.reopen(func(*core.Config) {})
			p.must(p.alice.SendFiles(p.t.Context()))
		},
		"the relay is unreachable at first": func(p *uploadPair, id string) {
			p.intercept(func(*http.Request) (*http.Response, error) { return nil, errors.New("unreachable") })
			p.must(p.alice.CancelFile(p.t.Context(), p.bob.ACEID(), id))
			p.alice.reopen(func(*core.Config) {})
			p.onContent.Store(nil)
			p.alice.pull()
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newUploadPair(t)
			id, o := p.offer(randomContent(filepart.Size))
			_, err := p.bob.PullMessages(t.Context(), 0, nil)
			if p.must(err); !p.atRelay(o) || p.file(p.bob, id).State != core.StateReceiving {
				t.Fatalf("before the end, bob sees %+v", p.file(p.bob, id))
			}
			if end(p, id); p.atRelay(o) {
				t.Error("the upload is still at the relay")
			}
			if p.bob.pull(); p.file(p.bob, id).Code != string(file.Cancelled) {
				t.Errorf("bob sees %+v", p.file(p.bob, id))
			}
			p.wantBlobs(p.alice, 0)
			p.wantBlobs(p.bob, 0)
			p.must(p.alice.Store().View(t.Context(), func(tx *store.Tx) error {
				if left, err := tx.Uploads().Unused(math.MaxInt64); err != nil || len(left) > 0 {
					t.Errorf("alice still lists %v: %v", left, err)
				}
				return nil
			}))
		})
	}
}
