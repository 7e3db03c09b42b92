package mailboxcmd

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// NewArchiveCmd returns ace archive.
func NewArchiveCmd(a *command.Invocation) *cobra.Command {
	return newFilingCmd(a, mailbox.Archive, (*mailbox.Mailbox).Archive, &cobra.Command{
		Use:   "archive MESSAGE_ID... [flags]",
		Short: "Move messages to the archive",
		Long: `Move messages to the archive. ace inbox no longer lists them, and ace search
still finds them. ace restore moves them back.`,
		Example: `  ace archive 3f2a9c1e
  ace search from:builds before:30d --jq '.[].message_id' | xargs ace archive`,
	})
}

// NewTrashCmd returns ace trash.
func NewTrashCmd(a *command.Invocation) *cobra.Command {
	c := newFilingCmd(a, mailbox.Trash, (*mailbox.Mailbox).Trash, &cobra.Command{
		Use:   "trash MESSAGE_ID... [flags]",
		Short: "Move messages to the trash",
		Long: `Move messages to the trash, where they are deleted after 30 days. Until then,
ace restore moves them back. This does not stop the delivery of an outgoing
message; ace outbox abandon does. To delete messages now, use ace trash delete
or ace trash empty.`,
		Example: `  ace trash 3f2a9c1e --conversation
  ace search in:trash`,
	})
	c.AddCommand(newTrashDeleteCmd(a), newTrashEmptyCmd(a))
	return c
}

// NewRestoreCmd returns ace restore.
func NewRestoreCmd(a *command.Invocation) *cobra.Command {
	return newFilingCmd(a, mailbox.Inbox, (*mailbox.Mailbox).Restore, &cobra.Command{
		Use:   "restore MESSAGE_ID... [flags]",
		Short: "Move archived or trashed messages back to the inbox",
		Long: `Move messages from the archive or the trash back to the inbox. To restore an
identity from a backup, use ace identity backup restore.`,
		Example: "  ace restore 3f2a9c1e",
	})
}

const filingHelp = `

The first 8 characters of a message ID are enough. Both received and outgoing
messages can be moved. The peer is not told, and a handler still gets a message
that is not marked as handled.`

// filedResult says where a message is now.
type filedResult struct {
	MessageID string         `json:"message_id"`
	Peer      string         `json:"peer"`
	Folder    mailbox.Folder `json:"folder"`
	// Moved counts the messages that changed folder. It is 0 if they were there already.
	Moved int `json:"moved"`
}

func (r filedResult) Render(p *view.Page) {
	switch {
	case !p.TTY:
		p.Row(r.MessageID, r.Peer, string(r.Folder), p.Number(int64(r.Moved)))
	case r.Moved == 0:
		p.Line("%s is already in the %s", p.MessageID(r.MessageID), r.Folder)
	default:
		p.Line("moved %s with %s to the %s", view.Count(r.Moved, "message"), p.Peer(r.Peer, nil), r.Folder)
	}
}

type moveFunc func(*mailbox.Mailbox, context.Context, mailbox.Selection) (mailbox.Change, error)

func newFilingCmd(a *command.Invocation, to mailbox.Folder, move moveFunc, c *cobra.Command) *cobra.Command {
	c.Long += filingHelp
	c.ValidArgsFunction = a.Complete(-1, command.ReceivedValues)
	var from string
	addFromFlag(a, c, &from)
	whole := c.Flags().Bool("conversation", false, "also move the earlier messages with the same peer, thread and folder")
	return a.Leaf(c, 1, -1, []any{filedResult{}, command.TargetError{}}, func(ctx context.Context, ids []string) error {
		s, sender, err := openWithPeer(ctx, a, from)
		if err != nil {
			return err
		}
		defer s.Close()
		return a.ForEach(ctx, ids, func(id string) error {
			m, err := findMessage(ctx, s, id, sender)
			if err != nil && to == mailbox.Inbox && isFile(id) {
				return apperr.SetHint(err, "to restore an identity from a backup, run ace identity backup restore %s", view.ShellQuote(id))
			}
			if err != nil {
				return err
			}
			selection, err := selectionOf(ctx, s, m, *whole)
			if err != nil {
				return err
			}
			change, err := move(s.Mailbox(), ctx, selection)
			if err != nil {
				return err
			}
			return a.Print(filedResult{m.MessageID, m.With().ID, to, change.Len()})
		})
	})
}

func isFile(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// findMessage finds a message of either direction, or only one from a given sender or room.
func findMessage(ctx context.Context, s *app.Session, id string, from mailbox.Filter) (mailbox.Message, error) {
	m, err := s.Mailbox().Find(ctx, id, from)
	if err != nil {
		return m, apperr.DefaultHint(rooms.Of(s).ExplainMissing(ctx, err, id), "ace search in:all shows the message IDs; --from PEER selects a sender")
	}
	return m, nil
}
