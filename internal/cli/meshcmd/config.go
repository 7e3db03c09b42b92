package meshcmd

import (
	"context"
	"fmt"
	"reflect"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/custodian"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

func newConfigCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "config [set KEY=VALUE...]",
		Short: "Show or change the custody settings",
		Long: `Show the custody settings of the identity, or change them with "set".
ace help config describes the keys. hold_ms also accepts a duration such as 2h,
and the byte limits accept a size such as 64MiB, 10MB or 1g.

"set" checks the whole result and changes nothing if a value is out of bounds.
It writes [custody] in the configuration file, or [identities.NAME.custody] if
you have several identities. A running node applies the change within seconds.

Enabling custody shows what it stores and asks first. Disabling it erases every
packet in custody.`,
		Example: `  ace custody config
  ace custody config set enabled=true hold_ms=2h max_bytes=64MiB
  ace custody config set enabled=false --yes`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	return a.Leaf(c, 0, -1, []any{configResult{}}, func(ctx context.Context, args []string) error {
		if len(args) > 0 && (args[0] != "set" || len(args) == 1) {
			return apperr.SetHint(apperr.Usagef("expected set KEY=VALUE, not %.80q", strings.Join(args, " ")), "for example: ace custody config set enabled=true")
		}
		id, err := a.CurrentIdentity()
		if err != nil {
			return err
		}
		if len(args) == 3 && !strings.Contains(args[1]+args[2], "=") { // KEY VALUE, as in ace config set
			return runSet(ctx, a, id, []string{args[1] + "=" + args[2]})
		}
		if len(args) > 0 {
			return runSet(ctx, a, id, args[1:])
		}
		return a.Print(newConfigResult(a, id, a.Config().MeshOf(id.Name)))
	})
}

func runSet(ctx context.Context, a *command.Invocation, id *app.Identity, settings []string) error {
	before := a.Config().MeshOf(id.Name)
	after, values := before, map[string]any{}
	for _, setting := range settings {
		key, value, err := parseSetting(setting)
		if err != nil {
			return err
		}
		values[key] = value
		field(&after.Custody, key).Set(reflect.ValueOf(value))
	}
	// An invalid value that is already in the file must not keep custody on.
	onlyDisables := len(values) == 1 && values["enabled"] == false
	if err := after.Check(); err != nil && !onlyDisables {
		return apperr.SetHint(err, "nothing was changed; ace help config lists the bounds")
	}
	if err := confirmSwitch(ctx, a, id, before.Custody, after.Custody); err != nil {
		return err
	}
	c := custodian.For(a.App, id)
	if err := c.Configure(values); err != nil {
		return err
	}
	r := newConfigResult(a, id, after)
	for _, key := range keys() {
		if !field(&before.Custody, key).Equal(field(&after.Custody, key)) {
			r.Changed = append(r.Changed, key)
		}
	}
	var err error
	if r.Reloaded, err = c.Apply(ctx, after.Custody); err != nil {
		return apperr.DefaultHint(err, "the configuration was changed; run ace custody erase")
	}
	return a.Print(r)
}

// confirmSwitch asks before custody is enabled, and before disabling erases packets.
func confirmSwitch(ctx context.Context, a *command.Invocation, id *app.Identity, before, after custody.Config) error {
	if after.Enabled && !before.Enabled {
		if a.Flags.JSON {
			a.Warn("%s", custodian.Note(after))
		} else {
			fmt.Fprintln(a.IO.Err, custodian.Note(after))
		}
		return a.Confirm(ctx, "Keep other people's packets on this device?")
	}
	if after.Enabled {
		return nil
	}
	usage, err := custody.Measure(id.Mesh().CustodyPath())
	switch {
	case err != nil:
		return a.Confirm(ctx, "Disable custody and erase its store?")
	case usage.Entries > 0:
		return a.Confirm(ctx, fmt.Sprintf("Disable custody and erase %s?", view.Count(usage.Entries, "packet")))
	}
	return nil
}

// parseSetting reads KEY=VALUE. The value has the type of its field in
// [custody.Config].
func parseSetting(typed string) (key string, value any, err error) {
	key, text, ok := strings.Cut(typed, "=")
	if !ok {
		return "", nil, apperr.SetHint(apperr.Usagef("%.80q is not KEY=VALUE", typed), "for example: ace custody config set enabled=true")
	}
	key = strings.TrimPrefix(userinput.Code(key), "custody.")
	value, err = config.ParseValue(tomlfile.Key{"custody", key}, text)
	if err != nil {
		return "", nil, err
	}
	if word, ok := value.(string); ok {
		value = userinput.Code(word)
	}
	if reflect.TypeOf(value) != field(new(custody.Config), key).Type() {
		return "", nil, apperr.Usagef("custody.%s: must be an integer, not %.80q", key, text)
	}
	return key, value, nil
}

// keys returns the keys of [custody] in their documented order.
func keys() (names []string) {
	for _, f := range tomlfile.Fields(reflect.TypeFor[custody.Config]()) {
		names = append(names, f.Name)
	}
	return names
}

// field returns the field of c that has one of the keys.
func field(c *custody.Config, key string) reflect.Value {
	for _, f := range tomlfile.Fields(reflect.TypeFor[custody.Config]()) {
		if f.Name == key {
			return reflect.ValueOf(c).Elem().FieldByIndex(f.Index)
		}
	}
	panic("ace: internal error: no custody key " + key)
}

type configResult struct {
	Config   custody.Config `json:"config"`
	Changed  []string       `json:"changed"`
	Warnings []string       `json:"warnings"`
	Reloaded bool           `json:"reloaded"` // a running node has applied the change
}

func newConfigResult(a *command.Invocation, id *app.Identity, c config.Mesh) configResult {
	r := configResult{Config: c.Custody, Changed: []string{}, Warnings: custodian.Warnings(a.App, id, c.Custody)}
	if err := c.Check(); err != nil {
		r.Warnings = append(r.Warnings, strings.Split(err.Error(), "\n")...)
	}
	return r
}

func (r configResult) Render(p *view.Page) {
	defaults := custody.DefaultConfig()
	p.Head("KEY", "VALUE", "DEFAULT")
	for _, key := range keys() {
		p.Row(key, showValue(p, key, field(&r.Config, key)), showValue(p, key, field(&defaults, key)))
	}
	for _, w := range r.Warnings {
		p.Say("warning: %s", w)
	}
	if r.Reloaded {
		p.Say("the running node has applied the change")
	}
}

// showValue adds the usual unit to a duration or size on a terminal.
func showValue(p *view.Page, key string, v reflect.Value) string {
	switch {
	case p.TTY && key == "hold_ms":
		return fmt.Sprintf("%d (%s)", v.Int(), custodian.HoldText(v.Int()))
	case p.TTY && strings.Contains(key, "bytes") && v.Int() > 0:
		return fmt.Sprintf("%d (%s)", v.Int(), view.Size(v.Int()))
	}
	return termtext.Line(fmt.Sprint(v))
}
