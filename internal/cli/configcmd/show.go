package configcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
)

func newShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "show",
		Short: "Show the effective value of every key",
		Long: `Show the effective configuration as TOML: the defaults, overridden by the files,
then by environment variables and flags. Invalid keys are left out.`,
		Example: "  ace config show --origin",
	}
	origin := c.Flags().Bool("origin", false, "also show where each value comes from")
	r := newReader(a, c)
	return a.Leaf(c, 0, 0, []any{settingList{}}, func(context.Context, []string) error {
		for _, err := range a.ConfFaults {
			a.Warn("%v", err)
		}
		list, err := r.list(*origin)
		if err != nil {
			return err
		}
		return a.Print(list)
	})
}

func newGetCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "get KEY",
		Short: "Print the effective value of one key",
		Long: `Print the effective value of one key, without quotes. The exit status is 3 if
the key is unset and has no default, and 2 if a configuration file is invalid.`,
		Example:           "  ace config get audit.age",
		ValidArgsFunction: a.Complete(1, keyValues),
	}
	r := newReader(a, c)
	return a.Leaf(c, 1, 1, []any{setting{}}, func(_ context.Context, args []string) error {
		if key, err := parseKey(args[0]); err == nil { // get reports the error
			args[0] = ownSourceKey(a, key, false).String()
		}
		s, err := r.get(args[0])
		if err != nil {
			return err
		}
		warnOfOwnValues(a, s.Key)
		return a.Print(s)
	})
}

// setting is one key with its effective value.
type setting struct {
	Key    string          `json:"key"`
	Value  json.RawMessage `json:"value"`
	Origin string          `json:"origin"`

	bare string // the output of get
	line string // the output of show
}

func (s setting) Render(p *view.Page) { p.Line("%s", termtext.Line(s.bare)) }

type settingList []setting

func (list settingList) Render(p *view.Page) {
	for _, s := range list {
		p.Line("%s", termtext.Line(s.line))
	}
}

// reader combines the files with the flags and variables that override them.
type reader struct {
	a     *command.Invocation
	cmd   *cobra.Command
	typed map[string]bool // the flags on the command line
}

func newReader(a *command.Invocation, c *cobra.Command) *reader {
	r := &reader{a, c, map[string]bool{}}
	// After PreRun, flags that were set from variables look the same.
	c.PreRun = func(*cobra.Command, []string) {
		c.Flags().Visit(func(f *pflag.Flag) { r.typed[f.Name] = true })
	}
	return r
}

func (r *reader) list(withOrigin bool) (list settingList, err error) {
	for _, v := range config.Values(files(r.a)...) {
		if v, err = r.override(v); err != nil {
			return nil, err
		}
		s, err := newSetting(v)
		if err != nil {
			return nil, err
		}
		if withOrigin && v.Value != nil {
			s.line += "  # " + s.Origin
		}
		list = append(list, s)
	}
	return list, nil
}

func (r *reader) override(v config.Value) (_ config.Value, err error) {
	flag := r.cmd.Flags().Lookup(v.Flag)
	if flag == nil || !flag.Changed {
		return v, nil
	}
	v.Origin = "env " + command.EnvName(v.Flag)
	if r.typed[v.Flag] {
		v.Origin = "flag --" + v.Flag
	}
	v.Value, err = config.ParseValue(v.Key, flag.Value.String())
	return v, err
}

func newSetting(v config.Value) (s setting, err error) {
	s = setting{Key: v.Key.String(), Origin: v.Origin}
	if v.Value == nil {
		s.line = "# " + s.Key + " is not set"
		return s, nil
	}
	if s.bare, err = tomlfile.Format(v.Value); err != nil {
		return s, err
	}
	s.line = s.Key + " = " + s.bare
	if text, ok := v.Value.(string); ok {
		s.bare = text
	}
	s.Value, err = json.Marshal(v.Value)
	return s, err
}

func (r *reader) get(typed string) (setting, error) {
	key, err := parseKey(typed)
	if err = cmp.Or(err, cmp.Or(r.a.ConfFaults...)); err != nil {
		return setting{}, err
	}
	if t, err := config.TypeOf(key); err == nil && tomlfile.IsTable(t) {
		return setting{}, apperr.SetHint(apperr.Usagef("%s is a table, not a single value", key), "ace config show lists its keys")
	}
	list, err := r.list(false)
	if err != nil {
		return setting{}, err
	}
	for _, s := range list {
		if s.Key == key.String() && s.Value != nil {
			return s, nil
		}
	}
	unset := &apperr.StatusError{Status: apperr.ExitEmpty, Code: apperr.CodeEmpty, Err: fmt.Errorf("%s is not set", key)}
	return setting{}, apperr.SetHint(unset, "set it with ace config set %s VALUE", view.ShellQuote(key.String()))
}
