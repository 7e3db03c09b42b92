package mailboxcmd

import (
	"context"
	"errors"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/shortid"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// RoomReader shows the newest entries of a room as text. A limit of 0 means all.
type RoomReader func(ctx context.Context, a *command.Invocation, s *app.Session, roomID string, limit int) error

// readConversation runs ace read for a word that is no message ID.
func readConversation(ctx context.Context, a *command.Invocation, typed string, o readOptions, readRoom RoomReader) error {
	if o.limit < 0 {
		return apperr.Usagef("--limit must not be negative")
	}

	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()

	f, err := findConversation(ctx, s, typed, o)
	if err != nil {
		return err
	}

	roomID, isRoom := room.ParseAddress(f.Peer)
	if !isRoom {
		fetched, finishFetch := a.FetchFirst(ctx, s)
		defer finishFetch()

		f.Private = true
		return printConversation(ctx, a, s, f, o.limit, fetched)
	}

	if err := s.SettleRestored(ctx); err != nil {
		return err
	}
	if !a.Flags.JSON {
		return readRoom(ctx, a, s, roomID, o.limit)
	}
	rooms.Of(s).Exchange(ctx, roomID)
	return printConversation(ctx, a, s, f, o.limit, true)
}

// findConversation returns the filter for a typed peer or room. Any other word fails as a
// malformed message ID.
func findConversation(ctx context.Context, s *app.Session, typed string, o readOptions) (mailbox.Filter, error) {
	notAnID := shortid.Check(userinput.MessageID(typed))
	f, _, err := peers.Of(s).ResolveFilter(ctx, mailbox.Filter{Peer: typed})
	switch {
	case errors.Is(err, fault.UnknownPeer):
		_, meant := apperr.Suggestions(err)
		err = apperr.SetHint(notAnID, "no contact or room has that name either; ace search in:all shows the message IDs")
		return f, apperr.Suggest(err, typed, meant)
	case apperr.ExitOf(err) == apperr.ExitUsage:
		report := apperr.NewReport(err, "")
		return f, apperr.SetHint(notAnID, "%s; %s", report.Message, report.Hint)
	case err != nil:
		return f, err
	case o.raw || o.markRead || o.from != "":
		return f, apperr.SetHint(notAnID, "--from, --raw and --mark-read need a message ID; to see the IDs, run %s",
			s.Command("read "+view.ShellQuote(typed)))
	}
	return f, nil
}

// printConversation prints the newest messages that match f, oldest first.
func printConversation(ctx context.Context, a *command.Invocation, s *app.Session, f mailbox.Filter, limit int, fetched bool) error {
	q := mailbox.Query{Filter: f}
	if limit > 0 {
		q.Limit = limit + 1 // shows whether there are older ones
	}
	messages, err := news.NewReader(s).Tail(ctx, q)
	if err != nil {
		return err
	}

	switch {
	case len(messages) == 0 && fetched:
		a.Say("No messages.")
	case len(messages) == 0:
		sayLastFetched(a, s)
	case len(messages) == q.Limit:
		a.Say("Older messages are left out; --limit 0 shows all.")
		messages = messages[1:]
	}

	if a.Flags.JSON {
		return printEach(ctx, a, s, messages)
	}

	messages = mailbox.Window{Messages: messages}.InOrderOfWriting()
	if err := a.Print(conversation(messages)); err != nil || !byPerson(a) {
		return err
	}
	return markSeen(ctx, s, messages...)
}

// printEach prints messages as ace read does for their IDs.
func printEach(ctx context.Context, a *command.Invocation, s *app.Session, messages []mailbox.Message) error {
	failures := command.Batch{Invocation: a}
	for _, m := range messages {
		var err error
		if m.Outgoing {
			err = readOutgoing(ctx, a, s, m.MessageID, readOptions{})
		} else {
			err = a.Print(view.NewReceivedResult(m))
		}

		if err := failures.Record(m.MessageID, err); err != nil {
			return err
		}
	}
	return failures.End()
}

// conversation is the text form of the private messages with one peer.
type conversation []mailbox.Message

func (list conversation) Render(p *view.Page) {
	for i, m := range list {
		if i > 0 {
			p.Line("")
		}
		p.Line("%s", headerOf(p, m))

		text := m.Text()
		if m.Damaged {
			text = view.Damaged
		}
		for line := range strings.Lines(termtext.Text(text)) {
			p.Line("  %s", strings.TrimSuffix(line, "\n")) // no line of a body can pass for a header
		}
	}
}

// headerOf returns the line above a message in a conversation.
func headerOf(p *view.Page, m mailbox.Message) string {
	author := "(you)"
	if !m.Outgoing {
		author = p.Peer(m.Peer.ID, view.OrNull(m.Peer.Petname))
	}

	parts := []string{p.MessageID(m.MessageID), author, p.Time(m.ShownAt())}
	if m.Type != config.ProfileText {
		parts = append(parts, termtext.Line(config.ShortType(m.Type)))
	}
	if m.Expired {
		parts = append(parts, "expired")
	}
	if m.InReplyTo != "" {
		parts = append(parts, "answers "+p.MessageID(m.InReplyTo))
	}
	if m.Outgoing {
		parts = append(parts, m.State)
	}
	if writer := view.NewWrittenBy(m.Writer); writer != nil {
		parts = append(parts, "written by "+writer.Note())
	}
	return strings.Join(parts, "  ")
}
