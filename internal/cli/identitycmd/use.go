package identitycmd

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"

	"github.com/BurntSushi/toml"
	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
)

func newIdentityUseCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "use NAME",
		Short: "Act as this identity when --as names none",
		Long: `Write default_identity into the configuration file, the one of --config where it
is given. All else in the file stays as it is, comments included.`,
		ValidArgsFunction: a.Complete(1, command.IdentityValues),
	}
	return a.Leaf(c, 1, 1, []any{usedResult{}}, func(_ context.Context, args []string) error { return runIdentityUse(a, args[0]) })
}

// usedResult says who acts from now on, and where that is written.
type usedResult struct {
	Name   string `json:"name"`
	ACEID  string `json:"ace_id"`
	Config string `json:"config"`
}

func (r usedResult) Render(p *view.Page) {
	p.Line("%s is the default from now on: %s", r.Name, r.ACEID)
}

func runIdentityUse(a *command.Invocation, name string) error {
	id, err := a.FindIdentity(name)
	if err != nil {
		return err
	}
	log, err := id.Store.Log(a.Now())
	if err != nil {
		return err
	}
	path := configFile(a)
	if err := setDefaultIdentity(path, name); err != nil {
		return err
	}
	if as := a.Options.Identity; as != "" && as != name {
		a.Warn("--as or ACE_AS names %s, which counts for more", as)
	}
	return a.Print(usedResult{name, log.ACEID(), path})
}

// configFile is the most specific configuration file.
func configFile(a *command.Invocation) string {
	if a.Options.ConfigFile != "" {
		return a.Options.ConfigFile
	}
	return filepath.Join(a.ConfigDir(), "ace", "config.toml")
}

// setDefaultIdentity changes the one key of a configuration file, which is
// replaced atomically. A file that is a link elsewhere is replaced there.
func setDefaultIdentity(path, name string) error {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	text, err := os.ReadFile(path)
	mode := fs.FileMode(0o600)
	switch info, statErr := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		if err := ownerfile.MakeDir(filepath.Dir(path)); err != nil {
			return err
		}
	case err != nil:
		return fault.Wrap(fault.StorageFailed, err)
	case statErr == nil:
		mode = info.Mode().Perm()
	}
	changed, err := withDefaultIdentity(text, name)
	if err != nil {
		return apperr.Hintf(apperr.Usagef("%s: %v", path, err), "write default_identity = %q there yourself", name)
	}
	if err := ownerfile.Write(path, changed); err != nil {
		return err
	}
	return fault.Wrap(fault.StorageFailed, os.Chmod(path, mode))
}

// defaultIdentityLine is a line that sets the key, with what follows the value.
var defaultIdentityLine = regexp.MustCompile(`(?m)^([ \t]*)(?:default_identity|"default_identity"|'default_identity')[ \t]*=[ \t]*(?:"[^"\n]*"|'[^'\n]*')`)

// withDefaultIdentity returns the text of a configuration file with the key set
// and all else as it was. The result is read again to see that it says so: text
// can look like a key and be part of a longer string.
func withDefaultIdentity(text []byte, name string) ([]byte, error) {
	var before config.Config
	if _, err := toml.Decode(string(text), &before); err != nil {
		return nil, err
	}
	line := "default_identity = " + strconv.Quote(name)
	changed := append([]byte(line+"\n"), text...)
	if at := defaultIdentityLine.FindSubmatchIndex(text); at != nil {
		changed = bytes.Join([][]byte{text[:at[3]], []byte(line), text[at[1]:]}, nil)
	}
	var after config.Config
	_, err := toml.Decode(string(changed), &after)
	before.DefaultIdentity = name
	if err != nil || !reflect.DeepEqual(before, after) {
		return nil, errors.New("default_identity stands where it cannot be changed without changing more")
	}
	return changed, nil
}
