package messagecmd

import (
	"context"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/deal"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// threadDetail is a thread with its history, oldest message first.
type threadDetail struct {
	threadResult
	History []threadEntry `json:"history"`
}

// threadEntry is an accepted message of a thread. SentAt is the sender's timestamp
// or, for the owner's messages, the time at which it was queued.
type threadEntry struct {
	Type      string         `json:"type"`
	MessageID string         `json:"message_id"`
	From      string         `json:"from"`
	By        string         `json:"by"`
	SentAt    int64          `json:"sent_at"`
	Untrusted entryUntrusted `json:"untrusted"`

	body wire.Value
}

type entryUntrusted struct {
	Body json.RawMessage `json:"body"` // null if the message is deleted or damaged
}

func (r threadDetail) Render(p *view.Page) {
	p.Row("thread", termtext.Line(r.Untrusted.ThreadID))
	p.Row("with", peerAndID(p, r.Peer, r.PeerName))
	p.Row("you", r.Role)
	p.Row("state", r.State)
	if r.Version != nil {
		p.Row("version", strconv.Itoa(*r.Version))
	}
	p.Row("next", r.turn(p))
	for _, e := range r.History {
		e.render(p)
	}
}

// render writes a message with its terms: a block on a terminal, one row in a pipe.
func (e threadEntry) render(p *view.Page) {
	zone := time.Local
	if p.UTC {
		zone = time.UTC
	}
	terms := deal.Terms(e.Type, e.body, zone)
	if !p.TTY {
		var parts []string
		for _, t := range terms {
			parts = append(parts, t.Label+": "+t.Value)
		}
		p.Row(e.By, config.ShortType(e.Type), e.MessageID, p.Time(e.SentAt), p.Quote(strings.Join(parts, "; ")))
		return
	}
	p.Line("")
	p.Line("%s from the %s, %s (%s)", config.ShortType(e.Type), e.By, p.Time(e.SentAt), p.MessageID(e.MessageID))
	for _, t := range terms {
		p.Row("  "+t.Label, termtext.Line(strings.Join(strings.Fields(t.Value), " ")))
	}
}

func runThreadShow(ctx context.Context, a *command.Invocation, typed, with string) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	key, err := findThread(ctx, s, typed, with)
	if err != nil {
		return err
	}
	t, history, err := s.Endpoint().Thread(ctx, key.Peer, key.ThreadID)
	if err != nil {
		return explainNoThread(err)
	}
	// Each side chooses its own message IDs, so the direction is part of the key.
	type message struct {
		id       string
		outgoing bool
	}
	bodies := map[message]wire.Value{}
	err = s.Mailbox().Search(ctx, mailbox.Query{Conversation: key, Filter: mailbox.Filter{Folder: mailbox.All}}, func(m mailbox.Message) error {
		bodies[message{m.MessageID, m.Outgoing}] = m.Body
		return nil
	})
	if err != nil {
		return err
	}
	result := threadDetail{threadResult: newThreadResult(t), History: []threadEntry{}}
	for _, e := range history {
		by, body := result.Role, bodies[message{e.MessageID, e.From != t.Peer}]
		if e.From == t.Peer {
			by = result.peerRole
		}
		result.History = append(result.History, threadEntry{
			Type: e.Type, MessageID: e.MessageID, From: e.From, By: by, SentAt: e.Timestamp,
			Untrusted: entryUntrusted{body.Canonical()}, body: body,
		})
	}
	return a.Print(result)
}

// findThread resolves a typed thread ID or prefix. If with is "", exactly one peer
// must have that thread.
func findThread(ctx context.Context, s *app.Session, typed, with string) (key mailbox.Key, err error) {
	if with != "" {
		if key.Peer, err = peers.Of(s).Resolve(ctx, with); err != nil {
			return key, err
		}
	}
	if key.ThreadID, err = send.New(s).ResolveThread(ctx, key.Peer, typed); err != nil || key.Peer != "" {
		return key, err
	}
	peers, err := s.Endpoint().ThreadPeers(ctx, key.ThreadID)
	switch {
	case err != nil:
		return key, err
	case len(peers) == 0:
		return key, explainNoThread(fault.New(fault.InvalidArgument, "you have no thread %.80q", typed))
	case len(peers) > 1:
		return key, apperr.SetHint(apperr.Usagef("%d peers have a thread %q", len(peers), key.ThreadID), "choose one with --with PEER")
	}
	key.Peer = peers[0]
	return key, nil
}

func explainNoThread(err error) error {
	if fault.CodeOf(err) != fault.InvalidArgument {
		return err
	}
	return apperr.SetHint(err, "list your threads: ace thread list")
}
