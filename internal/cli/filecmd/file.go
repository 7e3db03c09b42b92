// Package filecmd implements ace file, which lists, saves and cancels files. ace send
// sends them.
package filecmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// NewFileCmd returns ace file.
func NewFileCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{
		Use:   "file",
		Short: "List, save and cancel files",
		Long: `Send a file with ace send PEER --file FILE. It appears in the recipient's inbox
as one message, when all of it has arrived and its digest is checked. The ID of
a file is the ID of that message.

A received file stays encrypted in the data folder until its message is deleted.
The settings files.max_size and files.max_total limit what peers can store.`,
	}, newListCmd(a), newShowCmd(a), newSaveCmd(a), newCancelCmd(a))
}

func newListCmd(a *command.Invocation) *cobra.Command {
	var failEmpty bool
	c := &cobra.Command{
		Use:   "list [--fail-empty]",
		Short: "List incoming and outgoing files",
		Long: `List the files in both directions, oldest first, with their progress. At a
terminal, the command first fetches for at most 2 seconds.`,
	}
	c.Flags().BoolVar(&failEmpty, "fail-empty", false, "exit with status 3 if the list is empty")
	return a.Leaf(c, 0, 0, []any{fileList{}}, func(ctx context.Context, _ []string) error {
		s, err := a.OpenLocal(ctx)
		if err != nil {
			return err
		}
		defer s.Close()

		_, finishFetch := a.FetchFirst(ctx, s)
		defer finishFetch()

		list, err := listFiles(ctx, a, s)
		if err != nil {
			return err
		}
		return a.PrintList(list, len(list), failEmpty)
	})
}

func listFiles(ctx context.Context, a *command.Invocation, s *app.Session) (fileList, error) {
	all, err := files.Of(s).List(ctx, "")
	if err != nil {
		return nil, err
	}
	if all, err = files.Of(s).FoldPosts(ctx, all); err != nil {
		return nil, err
	}

	list := fileList{}
	for _, f := range all {
		list = append(list, newFileResult(f, a.RunByAgent()))
	}
	return list, nil
}

func newShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "show ID",
		Short: "Show a file's name, size, digest and progress",
		Long:  "Show what is known about a file. The sender chose its name, type and caption.",
	}
	return a.Leaf(c, 1, 1, []any{fileResult{}}, withFile(a, func(_ context.Context, _ *app.Session, f core.File) error {
		return a.Print(newFileResult(f, a.RunByAgent()))
	}))
}

func newCancelCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "cancel ID",
		Short: "Stop sending or receiving a file",
		Long: `Stop a transfer and delete its content, here and at your relay. The other side
stops when it next hears from you. The result says whether the recipient can
still get the file. To delete a file that has arrived, delete its message.

A file that you posted to a room is stopped for all members who do not have it
yet, and the result names each member.`,
	}
	return a.Leaf(c, 1, 1, []any{cancelResult{}}, withFile(a, func(ctx context.Context, s *app.Session, f core.File) error {
		if f.State == core.StateReceived || f.State == core.StateQuarantined || f.State == core.StateDelivered {
			hint := "to delete it here: ace trash delete " + f.MessageID
			if f.State == core.StateQuarantined {
				hint = "your policy withheld it; see ace quarantine list"
			}
			return apperr.SetHint(apperr.Usagef("the file has already arrived"), "%s", hint)
		}
		ctx, cancel := a.Deadline(ctx)
		defer cancel()
		cancelled, err := files.Of(s).Cancel(ctx, f)
		if err != nil {
			return err
		}
		return a.Print(newCancelResult(cancelled, a.RunByAgent()))
	}))
}

// withFile returns a command body that calls do with the file that its argument names.
func withFile(a *command.Invocation, do func(context.Context, *app.Session, core.File) error) func(context.Context, []string) error {
	return func(ctx context.Context, args []string) error {
		s, err := a.OpenLocal(ctx)
		if err != nil {
			return err
		}
		defer s.Close()
		f, err := files.Of(s).Find(ctx, args[0])
		if err != nil {
			return apperr.Suggest(err, args[0], idsOfFilesNamed(ctx, a, s, args[0]))
		}
		return do(ctx, s, f)
	}
}

// maxSuggestions limits the files that a hint names.
const maxSuggestions = 3

// idsOfFilesNamed returns the short IDs of the newest files that ace file list shows with a name.
// A name never selects a file, because any sender can choose the same one.
func idsOfFilesNamed(ctx context.Context, a *command.Invocation, s *app.Session, name string) (ids []string) {
	list, _ := listFiles(ctx, a, s) // it only improves an error
	for _, f := range slices.Backward(list) {
		named := f.Untrusted.Name != nil && strings.EqualFold(*f.Untrusted.Name, name)
		if named && len(ids) < maxSuggestions {
			ids = append(ids, f.MessageID[:view.MessageIDShown])
		}
	}
	return ids
}
