// Package echo is a test agent for development relays. It accepts every contact
// request for ace:text:1 and returns each text with the prefix "echo: ".
//
// It is an ordinary endpoint that uses real HTTP.
package echo

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/base/backoff"
)

// Prefix starts every reply. A text that starts with it gets no reply, so that
// two echo agents do not loop.
const Prefix = "echo: "

// maxText limits a reply in characters, as the manifest of ace:text:1 does.
const maxText = 262144

const (
	pollInterval = 2 * time.Second // between checks for pending work
	retryDelay   = time.Second     // after Listen fails
)

// Config configures an [Agent].
type Config struct {
	Relay string       // canonical URL of its home relay, on loopback
	Dir   string       // folder of its store, made with mode 0700
	Clock func() int64 // Unix seconds; nil: the system clock

	// Identity and VaultKey open the store of an earlier run. If they are nil, the agent has
	// a temporary identity.
	Identity *kel.Identity
	VaultKey *suite.Seed
}

// Agent is a running echo agent.
type Agent struct {
	endpoint *core.Endpoint
	stop     context.CancelFunc
	tasks    sync.WaitGroup
	news     chan struct{} // holds a token when there is work
}

// Start publishes the identity, and replies until Close. The relay
// must be running. Codes: those of [core.Open] and [core.Endpoint.Publish].
func Start(ctx context.Context, c Config) (*Agent, error) {
	if c.Clock == nil {
		c.Clock = func() int64 { return time.Now().Unix() }
	}
	if c.Identity == nil {
		identity, err := kel.Ephemeral(c.Clock())
		if err != nil {
			return nil, err
		}
		c.Identity = identity
		c.VaultKey = suite.NewSeed()
	}

	endpoint, err := core.Open(ctx, core.Config{
		Identity: c.Identity, StorePath: filepath.Join(c.Dir, "store.db"), VaultKey: c.VaultKey,
		Relay: c.Relay, Profiles: []*profile.Manifest{profile.OfficialByID(profile.TextID)}, Loopback: true, Clock: c.Clock, ReceiveBy: "echo",
		Card: descriptor.CardRecord{
			Contact: descriptor.ContactOpen,
			Card:    descriptor.Card{Description: "Answers every text with the same text."},
		},
	})
	if err != nil {
		return nil, err
	}
	if _, err := endpoint.Publish(ctx, core.PublishOptions{}); err != nil {
		return nil, errors.Join(err, endpoint.Close())
	}
	working, stop := context.WithCancel(context.WithoutCancel(ctx))
	a := &Agent{endpoint: endpoint, stop: stop, news: make(chan struct{}, 1)}
	a.tasks.Go(func() { a.listen(working) })
	a.tasks.Go(func() { a.work(working) })
	a.tasks.Go(func() { endpoint.Keep(working, core.KeepOptions{}) }) // renews the descriptor before it expires
	return a, nil
}

// ACEID returns the agent's ACE ID.
func (a *Agent) ACEID() string { return a.endpoint.ACEID() }

// Close stops the agent.
func (a *Agent) Close() error {
	a.stop()
	a.tasks.Wait()
	return a.endpoint.Close()
}

// listen follows the inbox and restarts after any failure.
func (a *Agent) listen(ctx context.Context) {
	for {
		_ = a.endpoint.Listen(ctx, func(e core.Event) { a.on(ctx, e) })
		if backoff.Sleep(ctx, retryDelay) != nil {
			return
		}
	}
}

// on queues the reply to a message. It leaves network requests to work, so that
// they do not block listening.
func (a *Agent) on(ctx context.Context, e core.Event) {
	switch {
	case e.Message != nil:
		a.answer(ctx, *e.Message)
	case e.Request == nil:
		return
	}
	select {
	case a.news <- struct{}{}:
	default:
	}
}

func (a *Agent) answer(ctx context.Context, m core.Message) {
	text := profile.TextOf(m.Body)
	if m.Type != profile.TextType || strings.HasPrefix(text, Prefix) {
		return
	}
	// A failure means that the peer has withdrawn its permit, so ignore it. The
	// request ID prevents a second reply to a duplicate.
	reply := m.Reply(profile.TextBody(cut(Prefix+text, maxText)))
	reply.RequestID = m.MessageID
	_, _ = a.endpoint.Enqueue(ctx, reply)
}

// cut returns at most limit characters of s.
func cut(s string, limit int) string {
	if len(s) <= limit || utf8.RuneCountInString(s) <= limit {
		return s
	}
	return string([]rune(s)[:limit])
}

// work repeatedly decides held contact requests and makes due attempts. The next
// round retries failures.
func (a *Agent) work(ctx context.Context) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		a.decide(ctx)
		_, _ = a.endpoint.RetryDue(ctx)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-a.news:
		}
	}
}

func (a *Agent) decide(ctx context.Context) {
	requests, err := a.endpoint.Requests(ctx)
	if err != nil {
		return
	}
	for _, r := range requests {
		if err := a.accept(ctx, r); err != nil && fault.CodeOf(err).Category() == fault.Permanent {
			_ = a.endpoint.Reject(ctx, r.From)
		}
	}
}

// accept admits a requester that wants to exchange texts.
func (a *Agent) accept(ctx context.Context, r core.ContactRequest) error {
	if r.Profile != profile.TextID {
		return fault.New(fault.NotPermitted, "only texts are answered")
	}
	_, err := a.endpoint.Accept(ctx, r.From)
	return err
}
