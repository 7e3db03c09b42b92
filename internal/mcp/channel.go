package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/mailbox"
	"github.com/ace-toolkit/ace/internal/view"
)

// The contract of a Claude Code channel: https://code.claude.com/docs/en/channels-reference
const (
	channelCapability = "claude/channel"
	channelMethod     = "notifications/claude/channel"
	// firstVersionWithoutChannels is the MCP revision from which Claude Code receives no
	// channel notifications.
	firstVersionWithoutChannels = "2026-07-28"
)

const (
	// maxNamedMessages is how many messages one notice names.
	maxNamedMessages = 5
	// maxQuoteBytes limits each body that Options.ChannelText quotes.
	maxQuoteBytes = 1000
)

const channelInstructions = `
A <channel> event from this server tells you that the mailbox has news. Read it with the tool that the event names, and reply with ace_send.`

// notice is the params of a channel notification. Claude Code drops a key of Meta that
// has other characters than letters, digits and underscores.
type notice struct {
	Content string            `json:"content"`
	Meta    map[string]string `json:"meta"`
}

func newNotice(event, format string, args ...any) notice {
	return notice{fmt.Sprintf(format, args...), map[string]string{"event": event}}
}

func (n notice) with(key, value string) notice {
	n.Meta[key] = value
	return n
}

// channel wakes an idle client when the store has news. A notice goes straight into the
// model's context, so it contains only IDs and message types. It has no petname, because
// pairing derives that from what the peer calls itself.
type channel struct {
	server *Server
	out    io.Writer
	ready  chan struct{} // closed once the client is initialized

	// Only the goroutine of start uses these.
	position mailbox.Position // of the newest message that was considered
	seq      int64            // of the newest event that was considered
}

func newChannel(s *Server, out io.Writer) *channel {
	return &channel{server: s, out: out, ready: make(chan struct{})}
}

// declare announces the channel to the client.
func (ch *channel) declare(o *sdk.ServerOptions) {
	o.Instructions += channelInstructions
	o.Capabilities.Experimental = map[string]any{channelCapability: object{}}
	o.SupportedProtocolVersions = slices.DeleteFunc(sdk.SupportedProtocolVersions(), func(v string) bool { return v >= firstVersionWithoutChannels })
	initialized := sync.OnceFunc(func() { close(ch.ready) })
	o.InitializedHandler = func(context.Context, *sdk.InitializedRequest) { initialized() }
}

// start sends notices in the background until stop is called.
func (ch *channel) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		select {
		case <-ch.ready:
			ch.run(ctx)
		case <-ctx.Done():
		}
	})
	return func() { cancel(); running.Wait() }
}

func (ch *channel) run(ctx context.Context) {
	changes := ch.server.session.Changes(ctx)
	checks := []func(context.Context) error{ch.checkBacklog}
	for reported := ""; ctx.Err() == nil; {
		release := ch.server.session.Hold()
		for _, check := range checks {
			if err := check(ctx); err != nil && ctx.Err() == nil && err.Error() != reported {
				reported = err.Error()
				ch.server.app.Warn("cannot notify the agent: %v", err)
			}
		}
		release()
		checks = []func(context.Context) error{ch.checkNews, ch.checkInbox}
		<-changes // closed when ctx is cancelled
	}
}

func (ch *channel) notify(n notice) error {
	line, err := json.Marshal(object{"jsonrpc": "2.0", "method": channelMethod, "params": n})
	if err == nil {
		_, err = ch.out.Write(append(line, '\n'))
	}
	return err
}

// checkBacklog reports what has arrived before the client started.
func (ch *channel) checkBacklog(ctx context.Context) (err error) {
	s := ch.server.session
	if ch.seq, err = news.NewReader(s).End(ctx); err != nil {
		return err
	}
	if ch.position, err = s.Mailbox().End(ctx); err != nil {
		return err
	}
	unread, err := news.NewReader(s).CountUnhandled(ctx)
	if err == nil && unread > 0 {
		err = ch.notify(newNotice("message", "You have %s. Read with ace_inbox.", view.Count(int(unread), "unhandled message")).with("count", fmt.Sprint(unread)))
	}
	requests, failed := peers.Of(s).RequestHeads(ctx)
	return errors.Join(err, failed, ch.notifyRequests(len(requests)))
}

// checkInbox sends one notice for all messages that have arrived since the last call.
func (ch *channel) checkInbox(ctx context.Context) error {
	var newest mailbox.Message
	var lines []string
	count := 0
	end, err := ch.server.session.Mailbox().After(ctx, ch.position, mailbox.Filter{Folder: mailbox.All, Unhandled: true}, func(m mailbox.Message) error {
		if newest, count = m, count+1; count <= maxNamedMessages {
			lines = append(lines, ch.describe(m))
		}
		return nil
	})
	if err != nil {
		return err
	}
	ch.position = end
	if count == 0 {
		return nil
	}
	n := newNotice("message", "You have %s. Read with ace_inbox.\n%s", view.Count(count, "new message"), strings.Join(lines, "\n")).with("count", strconv.Itoa(count))
	if count == 1 {
		n = n.with("from", newest.Peer.ID).with("message_id", newest.MessageID)
	}
	return ch.notify(n)
}

func (ch *channel) describe(m mailbox.Message) string {
	line := fmt.Sprintf("- %s from %s", m.Type, m.Peer.ID)
	if !ch.server.options.ChannelText {
		return line
	}
	quoted, _ := encode(fittingPrefix(m.Text(), maxQuoteBytes))
	// Without "<", the text cannot close the tag that the client puts around the notice.
	return line + ", untrusted text: " + strings.ReplaceAll(string(quoted), "<", `\u003c`)
}

func (ch *channel) notifyRequests(count int) error {
	if count == 0 {
		return nil
	}
	n := newNotice("contact_request", "You have %s. List with the action requests of ace_network.", view.Count(count, "new contact request"))
	return ch.notify(n.with("count", strconv.Itoa(count)))
}

// checkNews reports contact requests, their answers, the owner's decisions and failures.
// It does not report an ordinary receipt, which asks nothing of the agent.
func (ch *channel) checkNews(ctx context.Context) error {
	news, err := ch.server.news.Read(ctx, store.NewsFilter{After: ch.seq})
	requesters := map[string]bool{}
	for _, e := range news {
		ch.seq = e.Seq
		switch e.Kind {
		case store.NewsRequested:
			requesters[e.Peer] = true
		case store.NewsAccepted:
			err = errors.Join(err, ch.notifyContact(e.Peer, "was accepted"))
		case store.NewsDeclined, store.NewsUnanswered:
			err = errors.Join(err, ch.notifyContact(e.Peer, "ended without a contact"))
		case store.NewsApproved, store.NewsDenied, store.NewsRejected, store.NewsExpired, store.NewsAbandoned:
			err = errors.Join(err, ch.notifyOutgoing(ctx, e.MessageID))
		}
	}
	return errors.Join(err, ch.notifyRequests(len(requesters)))
}

func (ch *channel) notifyContact(peer, outcome string) error {
	return ch.notify(newNotice("contact", "Your contact request to %s %s. See the action peers of ace_network.", peer, outcome).with("peer", peer))
}

func (ch *channel) notifyOutgoing(ctx context.Context, id string) error {
	out, err := ch.server.sender.Outgoing(ctx, id)
	if errors.Is(err, fault.InvalidArgument) { // the owner may delete a message
		return nil
	}
	if err != nil {
		return err
	}
	return ch.notify(newNotice("outgoing", "Your message %s is now %s. See ace_outbox.", id, out.State).with("message_id", id).with("state", out.State))
}
