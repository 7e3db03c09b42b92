package configcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

func newEditCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "edit",
		Short: "Edit the configuration file in your editor",
		Long: `Open a copy of the configuration file in $VISUAL, $EDITOR or vi. The copy
replaces the file only if it is valid. Otherwise it is kept, so that your
changes are not lost.`,
		Example: "  VISUAL=nano ace config edit",
	}
	return a.Leaf(c, 0, 0, []any{changeResult{}}, func(ctx context.Context, _ []string) error { return runEdit(ctx, a) })
}

func runEdit(ctx context.Context, a *command.Invocation) error {
	if err := a.LeaveToOwner(app.EditConfig); err != nil {
		return err
	}
	editor, ok := a.Editor()
	if !ok {
		return apperr.SetHint(apperr.Usagef("cannot open an editor without interactive input"), "use ace config set KEY VALUE")
	}
	original, err := config.Content(targetFile(a))
	if err != nil {
		return err
	}
	d := draft{a: a, editor: editor, original: original}
	if err := d.create(); err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	before := written(targetFile(a))
	changed, err := d.editAndSave(ctx)
	if err != nil && d.modified() {
		return apperr.SetHint(err, "the configuration is unchanged; your edits are in %s", d.path)
	}
	os.Remove(d.path)
	if err != nil {
		return err
	}
	after := written(targetFile(a))
	edited := func(key tomlfile.Key) bool { return !reflect.DeepEqual(valueOf(before, key), valueOf(after, key)) }
	if _, err := takeEffect(a, edited); err != nil {
		return err
	}
	return printChange(ctx, a, changed, "Saved")
}

// draft is the copy that the editor works on. A running listener reloads the real
// file, and must not see unfinished rules.
type draft struct {
	a        *command.Invocation
	editor   string
	original []byte
	path     string
}

func (d *draft) create() error {
	dir := filepath.Dir(targetFile(d.a))
	if err := ownerfile.MakeDir(dir); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "draft-*.toml")
	if err != nil {
		return err
	}
	d.path = f.Name()
	_, err = f.Write(d.original)
	return errors.Join(err, f.Close())
}

func (d *draft) modified() bool {
	data, err := config.Content(d.path)
	return err != nil || !bytes.Equal(data, d.original)
}

func (d *draft) editAndSave(ctx context.Context) (changed bool, err error) {
	data, err := d.editUntilValid(ctx)
	if err != nil {
		return false, err
	}
	return config.Update(targetFile(d.a), func(current []byte) ([]byte, error) {
		if !bytes.Equal(current, d.original) {
			return nil, apperr.Usagef("another program changed %s while you were editing", targetFile(d.a))
		}
		return data, nil
	})
}

func (d *draft) editUntilValid(ctx context.Context) ([]byte, error) {
	for {
		if err := d.a.RunEditor(d.editor, d.path); err != nil {
			return nil, err
		}
		data, err := tomlfile.Read(d.path)
		if err != nil {
			return nil, apperr.Usagef("%v", err)
		}
		problems := config.Check(targetFile(d.a), data)
		if len(problems) == 0 {
			return data, nil
		}
		if !d.askAgain(ctx, problems) {
			return nil, apperr.Usagef("%s", newProblem(problems[0]).text)
		}
	}
}

func (d *draft) askAgain(ctx context.Context, problems []*config.Problem) bool {
	if !d.a.Interactive() || d.a.Flags.Yes {
		return false
	}
	for _, p := range problems {
		fmt.Fprintln(d.a.IO.Err, newProblem(p).text)
	}
	answer, err := d.a.Ask(ctx, "Edit again?", "yes")
	return err == nil && strings.HasPrefix(userinput.Word(answer), "y")
}
