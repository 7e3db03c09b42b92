package mcp

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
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
	cursor *news.Cursor  // only the goroutine of start uses it
}

func newChannel(s *Server, out io.Writer) *channel {
	return &channel{server: s, out: out, ready: make(chan struct{}), cursor: s.news.Cursor(news.Channel)}
}

// declare announces the channel to the client.
func (ch *channel) declare(o *sdk.ServerOptions) {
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
	agent := ch.server.session.Agent(ctx)
	ch.cursor.For(agent)
	changes := agent.Changes(ch.server.session.Changes(ctx))
	for reported := ""; ctx.Err() == nil; {
		_, err := ch.cursor.Show(ctx, func(n *news.Update) error {
			for _, next := range ch.notices(ctx, n) {
				if err := ch.notify(next); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil && ctx.Err() == nil && err.Error() != reported {
			reported = err.Error()
			ch.server.app.Warn("cannot notify the agent: %v", err)
		}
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

// notices returns one notice for each outcome, one for all messages and one for all requests.
func (ch *channel) notices(ctx context.Context, n *news.Update) (list []notice) {
	defer ch.server.session.Hold()()
	var received []store.News
	requesters := map[string]bool{}
	for _, e := range n.News {
		switch e.Kind {
		case store.NewsReceived:
			received = append(received, e)
		case store.NewsRequested:
			requesters[e.Peer] = true
		case store.NewsAccepted:
			list = append(list, contactNotice("Your contact request to %s was accepted.", e.Peer))
		case store.NewsDeclined, store.NewsUnanswered:
			list = append(list, contactNotice("Your contact request to %s ended without a contact.", e.Peer))
		case store.NewsEnded:
			list = append(list, contactNotice("Your contact with %s was ended by the peer.", e.Peer))
		case store.NewsLapsed:
			list = append(list, contactNotice("Your contact with %s has lapsed.", e.Peer))
		default:
			if e.MessageID == "" { // the owner has deleted it
				continue
			}
			out, err := ch.server.sender.Outgoing(ctx, e.MessageID)
			if err != nil {
				continue
			}
			id, state := out.MessageID, stateAfter(e, out)
			outcome := newNotice("outgoing", "Your message %s is now %s. See ace_outbox.", id, state)
			if e.Kind == store.NewsDenied && send.IsOverdue(out, ch.server.session.Now()) {
				outcome = newNotice("outgoing",
					"The approval of your message %s is overdue. Your owner can still approve it. See ace_outbox.", id)
			}
			list = append(list, outcome.with("message_id", id).with("state", state).withPost(out.PostID))
		}
	}
	switch count := len(received); {
	case count > 0 && n.First:
		list = append(list, newNotice("message", "You have %s. Read with ace_inbox.", view.Count(count, "unhandled message")).with("count", strconv.Itoa(count)))
	case count > 0:
		list = append(list, ch.messageNotice(ctx, received))
	}
	if count := len(requesters); count > 0 {
		list = append(list, newNotice("contact_request", "You have %s. List with the action requests of ace_network.", view.Count(count, "new contact request")).with("count", strconv.Itoa(count)))
	}
	return list
}

// stateAfter returns the state that a notice gives for news about out. The state of a post is
// that of its slowest copy, which a decision or a failure may not have reached.
func stateAfter(e store.News, out core.Outgoing) string {
	i := slices.IndexFunc(out.Copies, func(c core.Outgoing) bool { return c.MessageID == e.MessageID })
	switch {
	case i >= 0 && e.Kind != store.NewsApproved:
		return out.Copies[i].State
	case i >= 0 && out.State == core.StatePendingApproval:
		return core.StateQueued
	}
	return out.State
}

func contactNotice(format, peer string) notice {
	return newNotice("contact", format+" See the action peers of ace_network.", peer).with("peer", peer)
}

func (ch *channel) messageNotice(ctx context.Context, received []store.News) notice {
	var lines []string
	count := len(received)
	for _, e := range received[:min(count, maxNamedMessages)] {
		lines = append(lines, ch.describe(ctx, e))
	}
	n := newNotice("message", "You have %s. Read with ace_inbox.\n%s", view.Count(count, "new message"), strings.Join(lines, "\n")).with("count", strconv.Itoa(count))
	if count == 1 {
		n = n.with("from", received[0].Peer).with("message_id", received[0].MessageID)
		n = n.withPost(ch.server.session.Mailbox().PostID(ctx, received[0].Peer, received[0].MessageID))
	}
	return n
}

// withPost adds the ID of a post, unless that is "".
func (n notice) withPost(id string) notice {
	if id == "" {
		return n
	}
	return n.with("post_id", id)
}

func (ch *channel) describe(ctx context.Context, e store.News) string {
	m, err := ch.server.session.Mailbox().Find(ctx, e.MessageID, mailbox.Filter{Folder: mailbox.All, Received: true, Peer: e.Peer})
	if err != nil { // ace_inbox reports the cause
		return "- a message from " + e.Peer
	}
	line := fmt.Sprintf("- %s from %s", m.Type, m.Peer.ID)
	if warning := m.AgeWarning(ch.server.session.Now()); warning != "" {
		line += " (" + warning + ")"
	}
	if !ch.server.options.ChannelText {
		return line
	}
	quoted, _ := encode(fittingPrefix(m.Text(), maxQuoteBytes))
	// Without "<", the text cannot close the tag that the client puts around the notice.
	return line + ", untrusted text: " + strings.ReplaceAll(string(quoted), "<", `\u003c`)
}
