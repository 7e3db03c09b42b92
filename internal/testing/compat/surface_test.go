package compat_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

var record = flag.String("record", "", "write surface.tsv for the release with this `name`")

// surface maps a subject, such as "flag ace send --wait", to its properties. A
// command that prints several kinds of JSON document has a list for each kind.
type surface map[string][][]string

func (s surface) add(subject string, properties ...string) {
	s[subject] = append(s[subject], properties)
}

// String returns the format of surface.tsv: a subject and its properties per line.
func (s surface) String() string {
	var text strings.Builder
	for _, subject := range slices.Sorted(maps.Keys(s)) {
		for _, properties := range s[subject] {
			fmt.Fprintln(&text, strings.Join(append([]string{subject}, properties...), "\t"))
		}
	}
	return text.String()
}

// covers returns an error unless s has everything in a line of surface.tsv.
func (s surface) covers(line string) error {
	fields := strings.Split(line, "\t")
	subject, fewest := fields[0], fields[1:]
	if len(s[subject]) == 0 {
		return fmt.Errorf("%s was removed", subject)
	}
	for _, have := range s[subject] {
		lost := slices.DeleteFunc(slices.Clone(fields[1:]), func(p string) bool {
			// An optional JSON member may become required.
			return slices.Contains(have, p) || slices.Contains(have, strings.TrimSuffix(p, "?"))
		})
		if len(lost) < len(fewest) {
			fewest = lost
		}
	}
	if len(fewest) > 0 {
		return fmt.Errorf("%s no longer has %q", subject, fewest)
	}
	return nil
}

// withRaisedLimit updates a recorded line whose default limit has been raised on purpose. A
// higher limit refuses nothing that the release accepted. docs/compatibility.md lists these.
func withRaisedLimit(line string) string {
	switch {
	case strings.Contains(line, "limits.queue_bytes"):
		return strings.Replace(line, `default="64MiB"`, `default="512MiB"`, 1)
	case strings.Contains(line, "limits.sender_bytes"):
		return strings.Replace(line, `default="32MiB"`, `default="256MiB"`, 1)
	}
	return line
}

func TestSurface(t *testing.T) {
	box, current := newSandbox(t), surface{}
	current.addCommand(box, commandTree(box))
	current.addErrorCodes(box)
	current.addRelayKeys(box)
	if *record != "" {
		path := filepath.Join(dataDir, *record, "surface.tsv")
		if _, err := os.Stat(path); err == nil {
			t.Fatalf("%s exists: a release is recorded only once", path)
		}
		check(t, os.WriteFile(path, []byte(current.String()), 0o644))
	}
	eachRelease(t, func(t *testing.T, r release) {
		for _, line := range lines(r.read(t, "surface.tsv")) {
			if err := current.covers(withRaisedLimit(line)); err != nil {
				t.Error(err)
			}
		}
	})
}

const probeFlag = "compat-probe"

// commandTree returns the root command, which package cli does not export and
// whose aliases and flag types no output shows. Cobra adds the flags of
// pflag.CommandLine to every root and passes the command to a flag's completion
// function. Call it before t.Parallel, because it replaces that global.
func commandTree(box *sandbox) (root *cobra.Command) {
	defer func(saved *pflag.FlagSet) { pflag.CommandLine = saved }(pflag.CommandLine)
	pflag.CommandLine = pflag.NewFlagSet("", pflag.ContinueOnError)
	pflag.String(probeFlag, "", "")
	capture := func(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		root = c.Root()
		return nil, cobra.ShellCompDirectiveDefault
	}
	var holder cobra.Command
	holder.Flags().AddFlagSet(pflag.CommandLine)
	check(box.t, holder.RegisterFlagCompletionFunc(probeFlag, capture))
	box.run(cobra.ShellCompRequestCmd, "--"+probeFlag, "")
	if root == nil {
		box.t.Fatal("cobra did not call the completion function")
	}
	return root
}

// addCommand adds c and its subcommands. Hidden commands are not recorded, but
// a released command may become hidden.
func (s surface) addCommand(box *sandbox, c *cobra.Command) {
	if c.Hidden && *record != "" {
		return
	}
	s.add("command "+c.CommandPath(), c.Aliases...)
	s.addFlags(c)
	if !c.DisableFlagParsing && c.HasParent() {
		s.addJSON(box, c.CommandPath())
	}
	for _, sub := range c.Commands() {
		s.addCommand(box, sub)
	}
}

// addFlags describes the global flags once, at the root, and lists only their
// names for other commands.
func (s surface) addFlags(c *cobra.Command) {
	var globals []string
	visit := func(f *pflag.Flag) {
		if f.Name == probeFlag {
			return
		}
		global := c.Root().PersistentFlags().Lookup(f.Name)
		if c.HasParent() && global != nil && slices.Equal(flagProperties(f), flagProperties(global)) {
			globals = append(globals, f.Name)
			if *record != "" {
				return
			}
		}
		s.add("flag "+c.CommandPath()+" --"+f.Name, flagProperties(f)...)
	}
	c.LocalFlags().VisitAll(visit)
	c.InheritedFlags().VisitAll(visit)
	s.add("globals "+c.CommandPath(), globals...)
}

func flagProperties(f *pflag.Flag) []string {
	properties := []string{"type=" + f.Value.Type(), "default=" + f.DefValue, "bare=" + f.NoOptDefVal}
	if f.Shorthand != "" {
		properties = append(properties, "short="+f.Shorthand)
	}
	return properties
}

// schema is the part of JSON Schema that --json-schema uses.
type schema struct {
	Type       any
	Properties map[string]schema
	Required   []string
	Items      *schema
	AnyOf      []schema
}

// members returns PATH=TYPE for the value at path and every value inside it.
// The suffix is "?" for an optional member.
func (s schema) members(path, suffix string) []string {
	if s.Type == nil {
		s.Type = "any"
	}
	all := []string{fmt.Sprintf("%s=%v%s", path, s.Type, suffix)}
	if s.Items != nil {
		all = append(all, s.Items.members(path+"[]", "")...)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		suffix := "?"
		if slices.Contains(s.Required, name) {
			suffix = ""
		}
		all = append(all, s.Properties[name].members(path+"."+name, suffix)...)
	}
	return all
}

func (s surface) addJSON(box *sandbox, command string) {
	stdout, _, status := box.try(append(strings.Fields(command)[1:], "--json-schema")...)
	var root schema
	if status != 0 || json.Unmarshal([]byte(stdout), &root) != nil {
		return // no JSON output; covers reports that if a release had one
	}
	kinds := root.AnyOf
	if kinds == nil {
		kinds = []schema{root}
	}
	for _, kind := range kinds {
		s.add("json "+command, kind.members("$", "")...)
	}
}

func (s surface) addErrorCodes(box *sandbox) {
	const filter = `.[] | "\(.code) exit=\(.exit) category=\(.category) retryable=\(.retryable)"`
	for _, line := range lines(box.run("explain", "--jq", filter)) {
		fields := strings.Fields(line)
		s.add("error "+fields[0], fields[1:]...)
	}
}

func (s surface) addRelayKeys(box *sandbox) {
	const filter = `.settings | map(select(.origin == "default")) | from_entries`
	var defaults map[string]string
	config := box.path("relay.toml")
	check(box.t, os.WriteFile(config, []byte(`public_url = "https://relay.example"`), 0o600))
	printed := box.run("relay", "check-config", "--print", "--config", config, "--jq", filter)
	check(box.t, json.Unmarshal([]byte(printed), &defaults))
	for _, key := range relayconf.Keys() {
		s.add("relay-key "+key.Name, fmt.Sprint("kind=", key.Kind), "env="+relayconf.EnvName(key.Name), "default="+defaults[key.Name])
	}
}

func TestSurfaceAllowsOnlyAdditions(t *testing.T) {
	t.Parallel()
	current := surface{"json x": {{"a=string", "b=integer"}, {"c=string?"}}}
	for line, want := range map[string]bool{
		"json x\ta=string":            true,
		"json x\ta=string?":           true,
		"json x\tc=string?":           true,
		"json x\tc=string":            false,
		"json x\tb=string":            false,
		"json x\ta=string\tc=string?": false,
		"json y":                      false,
	} {
		if err := current.covers(withRaisedLimit(line)); (err == nil) != want {
			t.Errorf("covers(%q) = %v, want covered = %v", line, err, want)
		}
	}
}
