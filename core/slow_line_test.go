package core_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/sys/progress"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/slownet"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/relaysvc"
)

const slowLine = 128 * slownet.Kbit

// slowPair is two contacts, each with its own line to their relay. The lines start
// unlimited. Use it under testing/synctest.
type slowPair struct {
	*filePair
	aliceLine, bobLine *slownet.Line
}

// newSlowPair returns a pair whose files go by parts, unless a change turns uploads on.
func newSlowPair(t *testing.T, changes ...func(*relaysvc.Config)) *slowPair {
	listener := slownet.Listen(testnet.Reserve(t))
	r := configureRelay(t, append([]func(*relaysvc.Config){noUploads}, changes...)...)
	r.serveOn(t, listener)
	behindLine := func() (*agent, *slownet.Line) {
		line := slownet.NewLine(listener)
		r.transport = line.Transport()
		a := newAgent(t, r, open())
		a.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, file.Manifest()) })
		a.publish(false)
		return a, line
	}
	p := &slowPair{filePair: &filePair{t: t, relay: r}}
	p.alice, p.aliceLine = behindLine()
	p.bob, p.bobLine = behindLine()
	befriend(p.alice, p.bob)
	return p
}

// sendAroundFile relays a text, a file of the given size and another text.
func (p *slowPair) sendAroundFile(size int) (id string, content []byte) {
	content = randomContent(size)
	p.alice.send(p.bob, "before")
	id = p.queue(content)
	p.must(p.alice.SendFiles(p.t.Context()))
	p.alice.send(p.bob, "after")
	return id, content
}

// TestReceiveOnSlowLine receives file parts that take 90 seconds each, longer than any
// timeout of the client or the relay.
func TestReceiveOnSlowLine(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	for name, receive := range map[string]func(*testing.T, context.Context, *slowPair, func(core.Event)) error{
		"pull": func(_ *testing.T, ctx context.Context, p *slowPair, on func(core.Event)) error {
			_, err := p.bob.Pull(ctx, 0, on)
			return err
		},
		"listen": func(_ *testing.T, ctx context.Context, p *slowPair, on func(core.Event)) error {
			return p.bob.Listen(ctx, on)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p := newSlowPair(t)
				id, content := p.sendAroundFile(2 * filepart.Size)
				p.bobLine.SetRates(slowLine, slowLine)
				ctx, cancel := progress.WithTimeout(t.Context(), 30*time.Second) // as on the command line
				defer cancel()
				start, before := time.Now(), downloaded(p.bobLine)
				var arrivals []time.Duration
				p.must(receive(t, ctx, p, func(e core.Event) {
					if e.Message != nil {
						arrivals = append(arrivals, time.Since(start))
					}
				}))
				p.wantReceived(id, content)
				if len(arrivals) != 3 || arrivals[0] > 10*time.Second {
					t.Errorf("messages arrived after %v", arrivals)
				}
				if got := downloaded(p.bobLine) - before; got > 2*int64(len(content)) {
					t.Errorf("downloaded %d bytes for a file of %d", got, len(content))
				}
			})
		})
	}
}

func downloaded(line *slownet.Line) int64 {
	_, down := line.Carried()
	return down
}

func TestStreamOnSlowLine(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newSlowPair(t)
		p.bobLine.SetRates(slowLine, slowLine)
		content := randomContent(filepart.Size)
		ctx, cancel := progress.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		var id string
		p.must(p.bob.Listen(ctx, func(e core.Event) {
			switch c := e.Connection; {
			case c != nil && id != "":
				t.Errorf("the connection changed: %+v", c)
			case c != nil:
				id = p.queue(content)
				p.must(p.alice.SendFiles(t.Context()))
			}
		}))
		p.wantReceived(id, content)
	})
}

func TestPullKeepsWhatArrivedBeforeTheLineDropped(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newSlowPair(t)
		id, content := p.sendAroundFile(2 * filepart.Size)
		p.bobLine.SetRates(slowLine, slowLine)
		time.AfterFunc(2*time.Minute, func() { p.bobLine.SetRates(slownet.Dead, slownet.Dead) }) // within the second part
		first, err := p.bob.Pull(t.Context(), 0, nil)
		if fault.CodeOf(err) != fault.RelayUnavailable || first.Delivered != 1 || first.FilePackets == 0 {
			t.Errorf("%+v, %v", first, err)
		}
		p.bobLine.SetRates(slownet.Unlimited, slownet.Unlimited)
		before := downloaded(p.bobLine)
		second, err := p.bob.Pull(t.Context(), 0, nil)
		if got := downloaded(p.bobLine) - before; err != nil || second.Delivered != 2 || second.Duplicates != 0 || got > 2*filepart.Size {
			t.Errorf("downloaded %d bytes: %+v, %v", got, second, err)
		}
		p.wantReceived(id, content)
	})
}

func TestSendFileOnSlowLine(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		p := newSlowPair(t)
		p.aliceLine.SetRates(slowLine, slowLine)
		content := randomContent(2 * filepart.Size)
		id := p.queue(content)
		ctx, cancel := progress.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		p.must(p.alice.SendFiles(ctx))
		if kinds := p.bob.pull(); !slices.Contains(kinds, string(core.EventMessage)) {
			t.Errorf("bob got %v", kinds)
		}
		p.wantReceived(id, content)
	})
}
