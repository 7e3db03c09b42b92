// Package configcmd implements ace config, which shows, changes and checks the
// configuration files. It knows no individual key: config.Config is the schema.
package configcmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NewConfigCmd returns the command ace config.
func NewConfigCmd(a *command.Invocation) *cobra.Command {
	c := a.Group(&cobra.Command{
		Use:   "config",
		Short: "Show, change and check the configuration",
		Long: `Show, change and check the configuration. Changes go to the file that
ace config path prints. ace help config describes the keys.`,
	}, newShowCmd(a), newGetCmd(a), newSetCmd(a), newUnsetCmd(a), newEditCmd(a), newPathCmd(a), newCheckCmd(a))
	for _, sub := range c.Commands() {
		if sub.Annotations == nil {
			sub.Annotations = map[string]string{}
		}
		sub.Annotations[command.ToleratesConfig] = "yes"
	}
	return c
}

func newPathCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "path",
		Short: "Print the path of the configuration file",
		Long: `Print the file that set, unset and edit change: the one given with --config, or
else your own. It may not exist yet. --json also lists every file that is read.`,
		Example: "  ace config path",
	}
	return a.Leaf(c, 0, 0, []any{pathResult{}}, func(context.Context, []string) error {
		return a.Print(pathResult{targetFile(a), files(a)})
	})
}

type pathResult struct {
	Path  string   `json:"path"`
	Files []string `json:"files"`
}

func (r pathResult) Render(p *view.Page) { p.Line("%s", termtext.Line(r.Path)) }

func files(a *command.Invocation) []string { return config.Files(a.ConfigDir(), a.Options.ConfigFile) }

// targetFile returns the file with the highest precedence.
func targetFile(a *command.Invocation) string {
	all := files(a)
	return all[len(all)-1]
}

// parseKey reads a key argument. It lowers the key only if that makes it known,
// because names such as profile IDs are case-sensitive.
func parseKey(typed string) (tomlfile.Key, error) {
	key, err := exactKey(typed)
	if err != nil {
		return nil, err
	}
	for i, name := range key {
		if _, err := config.TypeOf(key[:i+1]); err != nil {
			key[i] = userinput.Code(name)
		}
	}
	_, err = config.TypeOf(key)
	return key, err
}

func exactKey(typed string) (tomlfile.Key, error) {
	key, err := tomlfile.ParseKey(typed)
	if err != nil {
		return nil, apperr.SetHint(apperr.Usagef("%v", err), "ace config show lists the keys")
	}
	return key, nil
}

// keyValues offers the keys for shell completion.
func keyValues(a *command.Invocation) []command.Offered {
	var keys []string
	for _, v := range config.Values(files(a)...) {
		keys = append(keys, v.Key.String())
	}
	return command.Fixed(keys...)(a)
}
