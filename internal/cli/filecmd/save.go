package filecmd

import (
	"context"
	"errors"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

func newSaveCmd(a *command.Invocation) *cobra.Command {
	var output string
	var force, all bool
	c := &cobra.Command{
		Use:   "save ID|--all [-o PATH|-] [--force]",
		Short: "Save a received file",
		Long: `Decrypt a file into the current folder, or to the file or folder given with -o.
The file appears only when it is complete and intact, and only you can read it.
An existing file is replaced only with --force, or if you agree at the prompt.

The name comes from the sender. ace removes any folder, leading dots and dashes,
and control characters from it, and never unpacks the file or marks it as a
program. -o also writes to a pipe or a device, and -o - to standard output;
trust that output only if the exit status is 0.

--all saves every received file into the folder and replaces nothing. A file
that is already there is skipped. If another file has its name, the start of
its ID is added to the name.`,
		Example: `  ace file save 3f1c2a90
  ace file save 3f1c2a90 -o - | tar x
  ace file save --all -o ~/Downloads`,
	}
	c.Flags().StringVarP(&output, "output", "o", "", "save to `PATH`, a file or folder, or - for standard output")
	c.Flags().BoolVar(&force, "force", false, "replace an existing file")
	c.Flags().BoolVar(&all, "all", false, "save all received files")
	command.NoEnv(c.Flags(), "all")
	a.Leaf(c, 1, 1, []any{savedResult{}}, withFile(a, func(ctx context.Context, s *app.Session, f core.File) error {
		return save(ctx, a, s, f, output, force)
	}))
	return a.Variant(c, []string{"all"}, 0, 0, []any{savedResult{}}, func(ctx context.Context, _ []string) error {
		switch {
		case !all:
			return apperr.Usagef("give the ID of a file, or --all")
		case force:
			return apperr.SetHint(apperr.Usagef("--all replaces no file, so it cannot be combined with --force"), "choose an empty folder with -o")
		}
		return saveAll(ctx, a, output)
	})
}

func save(ctx context.Context, a *command.Invocation, s *app.Session, f core.File, output string, force bool) (err error) {
	if output != "" && output != "-" {
		if output, err = a.Path(output); err != nil {
			return err
		}
	}
	if output == "-" || descriptorOf(output) == "1" {
		return copyToOutput(ctx, a, s, f)
	}
	if err := files.Of(s).CheckContent(ctx, f); err != nil { // first, because an error about the path would show a withheld file's name
		return err
	}
	path := files.SavePath(f, output)
	if isStream(output) { // not path, which a sender's name may have completed
		err = copyToStream(ctx, s, f, output)
	} else {
		err = saveAs(ctx, a, s, f, path, force)
	}
	if err != nil {
		return err
	}
	return a.Print(newSavedResult(f, path))
}

func saveAs(ctx context.Context, a *command.Invocation, s *app.Session, f core.File, path string, force bool) error {
	a.IO.CatchSignals()
	if !force {
		err := files.Of(s).Save(ctx, f, path)
		if !errors.Is(err, fs.ErrExist) || !a.Interactive() || a.Flags.Yes {
			return err
		}
		if err := a.Confirm(ctx, "Replace "+termtext.Line(path)+"?"); err != nil {
			return err
		}
	}
	return files.Of(s).Replace(ctx, f, path)
}

// savedResult is the result of ace file save.
type savedResult struct {
	MessageID string `json:"message_id"`
	Path      string `json:"path"`
	Size      int64  `json:"size"`
	SHA256    string `json:"sha256"`
}

func newSavedResult(f core.File, path string) savedResult {
	return savedResult{MessageID: f.MessageID, Path: path, Size: f.Size, SHA256: f.SHA256}
}

func (r savedResult) Render(p *view.Page) {
	if !p.TTY {
		p.Line("%s", r.Path)
		return
	}
	p.Line("saved %s (%s, digest verified)", termtext.Line(r.Path), view.Size(r.Size))
}
