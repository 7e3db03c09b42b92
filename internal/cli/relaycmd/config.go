package relaycmd

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/service"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

// relayConfigFile is the default configuration file. It is optional.
const relayConfigFile = service.RelayConfigFile

// relaySettings holds the flags of a relay's settings, which relayconf defines.
type relaySettings struct {
	file    string
	dev     bool
	flags   *pflag.FlagSet
	service *installedRelay // adds its settings, if not nil
}

func (o *relaySettings) addTo(f *pflag.FlagSet) {
	o.flags = f
	f.StringVar(&o.file, "config", "", "relay configuration `FILE` (default "+relayConfigFile+", if it exists)")
	command.OwnEnv(f, "config", relayconf.FileVariable)
	more := map[string]string{
		"listen":       " (default 127.0.0.1:8420, or a free port with --dev)",
		"data":         " (default: relay in the ace data folder)",
		"upload-quota": " (default 4GiB)",
		"upload-total": " (default 16GiB)",
	}
	for _, k := range relayconf.Keys() {
		switch {
		case k.Flag == "":
			continue
		case k.Kind == relayconf.KindList:
			f.StringSlice(k.Flag, nil, k.Doc+more[k.Flag])
		default:
			f.String(k.Flag, "", k.Doc+more[k.Flag])
		}
		command.OwnEnv(f, k.Flag, relayconf.EnvName(k.Name))
	}
}

// load merges the file, the environment and the flags.
func (o *relaySettings) load(a *command.Invocation) (*relayconf.Loaded, []relayconf.Problem) {
	return relayconf.Load(o.source(a))
}

func (o *relaySettings) source(a *command.Invocation) relayconf.Source {
	source := relayconf.Source{
		File: o.path(a), Env: lookupEnv(a, o.service), Environ: a.IO.Variables(), Flags: map[string]string{}, Development: o.dev,
		Listen: relayconf.DefaultListen, Data: filepath.Join(a.DataDir(), "relay"),
	}
	if o.dev {
		source.Listen, source.Data = "127.0.0.1:0", ""
	}
	for _, k := range relayconf.Keys() {
		f := o.flags.Lookup(k.Flag)
		switch {
		case f == nil || !f.Changed:
		case k.Kind == relayconf.KindList:
			values, _ := o.flags.GetStringSlice(k.Flag) // addTo defined it as a list
			source.Flags[k.Name] = strings.Join(values, ",")
		default:
			source.Flags[k.Name] = f.Value.String()
		}
	}
	return source
}

// path returns the configuration file, or "" if there is none. A development
// relay ignores the default file.
func (o *relaySettings) path(a *command.Invocation) string {
	if o.file != "" {
		return o.file
	}
	if file, _ := lookupEnv(a, o.service)(relayconf.FileVariable); file != "" || o.dev {
		return file
	}
	return service.DefaultRelayConfig()
}

// relayProblems combines all problems into one usage error.
func relayProblems(problems []relayconf.Problem) error {
	switch len(problems) {
	case 0:
		return nil
	case 1:
		return apperr.Usagef("%s", problems[0])
	}
	var all []string
	for _, p := range problems {
		all = append(all, p.String())
	}
	return apperr.SetHint(apperr.Usagef("%s", strings.Join(all, "; ")), "ace relay check-config lists each problem on its own line")
}

// relayConfig converts the settings to the configuration of the server.
func relayConfig(a *command.Invocation, l *relayconf.Loaded) relaysvc.Config {
	c := l.Config()
	c.Clock, c.Elapsed = a.Now, relaysvc.Stopwatch() // the wall clock can jump; the stopwatch cannot
	c.TLSKeyGuarded = a.Options.Process.IsCredential(c.TLSKey)
	return c
}

func newRelayCheckConfigCmd(a *command.Invocation) *cobra.Command {
	var o relaySettings
	var strict, show bool
	c := &cobra.Command{
		Use:   "check-config [--strict] [--print]",
		Short: "Check the configuration of a relay without starting it",
		Long: `Check the configuration that ace relay serve would use: the file, the
environment and these flags. Each problem is listed with its source. If the
relay is installed as a service, its flags and variables are included.

--strict also fails on warnings about likely mistakes, such as serving other
machines over plain HTTP. --print shows the effective values as a TOML file,
with the origin of each.`,
		Example: `  ace relay check-config --config /etc/ace/relay.toml --strict
  ace relay check-config --print > relay.toml`,
	}
	o.addTo(c.Flags())
	c.Flags().BoolVar(&strict, "strict", false, "treat warnings as errors")
	c.Flags().BoolVar(&show, "print", false, "print the effective values as TOML")
	return a.Leaf(c, 0, 0, []any{relayCheck{}}, func(context.Context, []string) error { return runRelayCheckConfig(a, &o, strict, show) })
}

// relayCheck is the result of check-config.
type relayCheck struct {
	File     *string        `json:"file"`
	Valid    bool           `json:"valid"`
	Problems []relayProblem `json:"problems"`
	Warnings []relayProblem `json:"warnings"`
	Settings []relayValue   `json:"settings,omitempty"`

	toml string // replaces the text output with --print
}

type relayProblem struct {
	Where   *string `json:"where"`
	Key     *string `json:"key"`
	Message string  `json:"message"`
}

// relayValue is the value of a setting in TOML syntax.
type relayValue struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Origin string `json:"origin"`
}

func runRelayCheckConfig(a *command.Invocation, o *relaySettings, strict, show bool) error {
	o.service = installedService(a, o.flags.Lookup("data").Value.String(), o.flags.Lookup("admin-socket").Value.String(), o.file)
	l, problems := o.load(a)
	if s := o.service; s != nil {
		a.Say("including the settings of %s", s.File)
		if s.Unreadable != nil {
			problems = append(problems, relayconf.Problem{Where: s.File, Text: s.Unreadable.Error()})
		}
	}
	warnings := l.Strays() // a misspelt variable may explain a missing setting
	if len(problems) == 0 {
		problems, warnings = checkRelayFiles(a, l)
	}
	r := relayCheck{File: view.OrNull(o.path(a)), Problems: relayProblemList(problems), Warnings: relayProblemList(warnings)}
	r.Valid = len(problems) == 0 && !(strict && len(r.Warnings) > 0)
	if show && r.Valid {
		r.toml = l.TOML()
		for _, v := range l.Values() {
			r.Settings = append(r.Settings, relayValue{v.Key, v.Value, string(v.Origin)})
		}
	}
	if err := a.Print(r); err != nil || r.Valid {
		return err
	}
	return &command.Reported{Status: apperr.ExitUsage}
}

// checkRelayFiles checks the socket path and the TLS files of a valid
// configuration.
func checkRelayFiles(a *command.Invocation, l *relayconf.Loaded) (problems, warnings []relayconf.Problem) {
	problem := func(key string, err error) {
		problems = append(problems, relayconf.Problem{Where: l.Place(key), Key: key, Text: err.Error()})
	}
	warnings = l.Warnings()
	if _, err := socketPath(l.Data, l.AdminSocket); err != nil {
		problem("admin_socket", err)
	}
	key := "tls.cert"
	if l.ACME.Domain != "" {
		key = "acme.ca_file"
	} else if l.TLSCert == "" {
		return problems, warnings
	}
	warning, err := relaysvc.CheckTLS(relayConfig(a, l))
	switch {
	case err != nil:
		problem(key, err)
	case warning != "":
		warnings = append(warnings, relayconf.Problem{Where: l.Place("tls.cert"), Key: "tls.cert", Text: warning})
	}
	return problems, warnings
}

func relayProblemList(problems []relayconf.Problem) []relayProblem {
	all := []relayProblem{}
	for _, p := range problems {
		all = append(all, relayProblem{view.OrNull(p.Where), view.OrNull(p.Key), p.Text})
	}
	return all
}

func (r relayCheck) Render(p *view.Page) {
	if r.toml != "" {
		fmt.Fprint(p.W, r.toml)
		return
	}
	r.list(p, "problem", r.Problems)
	r.list(p, "warning", r.Warnings)
	if r.Valid {
		p.Line("the configuration is valid")
	}
}

func (r relayCheck) list(p *view.Page, kind string, problems []relayProblem) {
	for _, one := range problems {
		text := one.Message
		if one.Key != nil {
			text = *one.Key + ": " + text
		}
		if one.Where != nil {
			text = *one.Where + ": " + text
		}
		p.Line("%s: %s", kind, text)
	}
}
