package inspectcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NewProfileCmd returns ace profile.
func NewProfileCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "profile", Short: "Show, enable and create sets of message types"},
		newProfileListCmd(a), newProfileShowCmd(a), newProfileInstallCmd(a), newProfileRemoveCmd(a), newProfileNewCmd(a), newProfileDigestCmd(a))
}

func newProfileListCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the available profiles"}
	return a.Leaf(c, 0, 0, []any{profileList{}}, func(context.Context, []string) error { return runProfileList(a) })
}

func newProfileShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "show ID|TYPE", Short: "Show a profile's message types and their schemas", ValidArgsFunction: a.Complete(1, command.ProfileValues)}
	return a.Leaf(c, 1, 1, []any{profileResult{}}, func(_ context.Context, args []string) error { return runProfileShow(a, args[0]) })
}

func newProfileDigestCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "digest FILE|-", Short: "Check a manifest and print its digests"}
	return a.Leaf(c, 1, 1, []any{profileResult{}}, func(_ context.Context, args []string) error { return runProfileDigest(a, args[0]) })
}

// profileLine is one profile of ace profile list.
type profileLine struct {
	ID     string   `json:"id"`
	Digest string   `json:"digest"`
	Types  []string `json:"types"`
	// Enabled is whether the identity announces the profile, null without an
	// identity.
	Enabled *bool `json:"enabled"`
}

type profileList []profileLine

func (r profileList) Render(p *view.Page) {
	p.Head("ID", "ENABLED", "DIGEST", "TYPES")
	for _, l := range r {
		enabled := "-"
		if l.Enabled != nil {
			enabled = view.YesNo(*l.Enabled)
		}
		p.Row(l.ID, enabled, l.Digest, strings.Join(l.Types, " "))
	}
}

func runProfileList(a *command.Invocation) error {
	id, known, err := a.Vocabulary()
	if err != nil {
		return err
	}
	result := profileList{}
	for _, m := range known {
		var enabled *bool
		if id != nil {
			is := m.ID == profile.CoreID || slices.Contains(id.Settings.Profiles, m.ID)
			enabled = &is
		}
		result = append(result, newProfileLine(m, enabled))
	}
	return a.Print(result)
}

// profileResult shows one manifest.
type profileResult struct {
	ID       string           `json:"id"`
	Digest   string           `json:"digest"`
	Messages []profileMessage `json:"messages"`
}

type profileMessage struct {
	Type   string          `json:"type"`
	Digest string          `json:"digest"`
	Schema json.RawMessage `json:"schema"`
}

func (r profileResult) Render(p *view.Page) {
	p.Row("profile", termtext.Line(r.ID), r.Digest)
	for _, m := range r.Messages {
		p.Row("message", termtext.Line(m.Type), m.Digest)
		if p.Command == "ace profile show" {
			p.Line("%s", schemaText(p, m.Schema))
		}
	}
}

// schemaText returns a schema on one line, or indented on a terminal.
func schemaText(p *view.Page, schema json.RawMessage) []byte {
	line := termtext.JSON(schema)
	var indented bytes.Buffer
	if !p.TTY || json.Indent(&indented, line, "", "  ") != nil {
		return line
	}
	return indented.Bytes()
}

// showManifest describes a manifest. The schemas come from its text, because that
// is the form that people compare.
func showManifest(m *profile.Manifest) (profileResult, error) {
	var text struct {
		Messages []struct {
			Schema json.RawMessage `json:"schema"`
		} `json:"messages"`
	}
	if err := json.Unmarshal(m.Raw(), &text); err != nil {
		return profileResult{}, err
	}
	r := profileResult{ID: m.ID, Digest: m.Digest}
	for i, msg := range m.Messages {
		r.Messages = append(r.Messages, profileMessage{msg.Type, msg.Digest, text.Messages[i].Schema})
	}
	return r, nil
}

func runProfileShow(a *command.Invocation, name string) error {
	_, known, err := a.Vocabulary()
	if err != nil {
		return err
	}
	m, ok := known.Profile(name)
	if !ok {
		m, ok = known.ProfileOfType(name)
	}
	if !ok {
		return unknownProfile(name)
	}
	result, err := showManifest(m)
	if err != nil {
		return err
	}
	return a.Print(result)
}

func unknownProfile(name string) error {
	return apperr.SetHint(apperr.Usagef("there is no profile %q", name), "list the profiles: ace profile list")
}

// manifestLimit is the maximum size of a manifest file in bytes. The canonical
// form has its own, lower limit.
const manifestLimit = 1 << 20

func runProfileDigest(a *command.Invocation, file string) error {
	text, err := a.ReadArg(file, manifestLimit, fault.InvalidArgument)
	if err != nil {
		return err
	}
	m, err := parseManifest(a, file, text)
	if err != nil {
		return err
	}
	result, err := showManifest(m)
	if err != nil {
		return err
	}
	return a.Print(result)
}

// parseManifest parses a third-party or official manifest. Only official ones may
// use the reserved prefix (08#manifest-format).
func parseManifest(a *command.Invocation, file string, text []byte) (*profile.Manifest, error) {
	m, err := profile.ParseManifest(text)
	if err == nil {
		return m, nil
	}
	v, syntax := wire.Parse(text, wire.MaxJSONDepth)
	if syntax != nil {
		return nil, userinput.JSONError(file, text, err)
	}
	for _, o := range profile.Official() {
		if bytes.Equal(o.Raw(), v.Canonical()) {
			return o, nil
		}
	}
	return nil, explainManifest(a, v, err)
}

// explainManifest returns the error for an invalid manifest. It prints several faults on
// lines of their own, unless the output has room only for the error.
func explainManifest(a *command.Invocation, manifest wire.Value, err error) error {
	hint := "for an example of a valid manifest, run ace profile new example:note:1"
	if _, isSchema := manifest.Get("properties"); isSchema {
		_, schemaErr := profile.ParseSchema(manifest)
		err = fault.Wrap(fault.InvalidArgument, errors.Join(errors.New("this is a schema without a manifest around it"), schemaErr))
		hint = `write {"id": "example:note:1", "messages": [{"type": "example:note:1", "schema": YOUR_SCHEMA}]}`
	}

	faults := strings.Split(err.Error(), "\n")
	if len(faults) > 1 && !a.Flags.JSON && !a.Flags.Quiet {
		for _, line := range faults {
			a.Say("%s", line)
		}
		err = fault.New(fault.InvalidArgument, "the manifest has %d errors", len(faults))
	}
	return apperr.SetHint(err, "%s", hint)
}
