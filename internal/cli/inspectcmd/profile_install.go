package inspectcmd

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

func newProfileInstallCmd(a *command.Invocation) *cobra.Command {
	var replace bool
	c := &cobra.Command{
		Use:   "install ID|FILE|- [--replace]",
		Short: "Enable a profile for an identity",
		Long: `Enable a profile for an identity. Name an official profile by its ID or short
name. For a third-party profile, give the FILE with its manifest. Peers see the
change after the next ace publish.

After you edit a manifest, install it with --replace. The identity keeps its
rules, and the command looks up which contacts have another version. Two peers
can exchange a message only if they have the same schema for its type.

A manifest only describes messages and contains no code. Peers and relays cannot
install one.`,
		Example: `  ace profile install commerce && ace publish
  ace profile install note.json && ace publish`,
	}
	c.Flags().BoolVar(&replace, "replace", false, "replace the installed manifest that has the same ID")
	command.NoEnv(c.Flags(), "replace")
	return a.Leaf(c, 1, 1, []any{installResult{}}, func(ctx context.Context, args []string) error {
		return runProfileInstall(ctx, a, args[0], replace)
	})
}

func newProfileRemoveCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:               "remove ID [--dry-run]",
		ValidArgsFunction: a.Complete(1, command.ProfileValues),
		Short:             "Disable a profile for an identity",
		Long: `Disable a profile for an identity. New messages of its types are rejected, and a
third-party manifest is removed. So is the identity's rule that accepts contact
requests for the profile. Received messages and threads are kept. Peers see the
change after the next ace publish.`,
	}
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 1, 1, []any{profileLine{}, profilePlan{}}, func(ctx context.Context, args []string) error {
		return runProfileRemove(ctx, a, args[0], dry)
	})
}

// profilePlan is the result of --dry-run.
type profilePlan struct {
	Action  string `json:"action"` // disable, or none for a profile that is not enabled
	ID      string `json:"id"`
	Forgets bool   `json:"forgets_manifest"` // a third-party manifest is removed
	Accepts bool   `json:"ends_accept_rule"` // its rule for accepting contact requests is removed
}

func newProfilePlan(s config.Settings, id string) profilePlan {
	plan := profilePlan{Action: "none", ID: id}
	if slices.Contains(s.Profiles, id) {
		plan.Action = "disable"
	}
	_, plan.Forgets = s.Manifests[id]
	_, plan.Accepts = s.Accept[id]
	return plan
}

func runProfileInstall(ctx context.Context, a *command.Invocation, name string, replace bool) error {
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	known, err := id.Settings.Vocabulary()
	if err != nil {
		return err
	}
	m, ok := known.Profile(name)
	if !ok {
		if m, err = readManifest(a, name); err != nil {
			return err
		}
	}
	if m.ID == profile.CoreID {
		return apperr.Usagef("the profile %s is always enabled", m.ID)
	}

	var result installResult
	var wasEnabled bool
	err = a.ChangeSettings(id, func(s *config.Settings) error {
		known, err := s.Vocabulary()
		if err != nil {
			return err
		}

		wasEnabled = slices.Contains(s.Profiles, m.ID)
		old, installed := known.Profile(m.ID)
		result.Replaced = installed && old.Digest != m.Digest
		if result.Replaced {
			if err := checkReplacement(m.ID, replace); err != nil {
				return err
			}
			if s.Accept[m.ID] == old.Digest {
				s.Accept[m.ID] = m.Digest
			}
		}
		return install(s, known, m)
	})
	if err != nil {
		return err
	}

	result.profileLine = newProfileLine(m, new(true))
	if replace {
		warnOfPinnedRule(a, m)
		result.OtherVersion, err = reportOtherVersions(ctx, a, m)
		if err != nil {
			a.Warn("the manifest is installed, but the versions of your contacts are unknown: %v", err)
		}
	}
	if result.Replaced {
		a.Say("replaced the manifest; to announce it, run %s", a.CommandLine(id.Name, "publish"))
	} else if !wasEnabled {
		a.Say("to announce the profile to peers, run %s", a.CommandLine(id.Name, "publish"))
	}
	return a.Print(result)
}

// readManifest reads a manifest from a file that the owner names.
func readManifest(a *command.Invocation, name string) (*profile.Manifest, error) {
	text, err := a.ReadArg(name, manifestLimit, fault.InvalidArgument)
	if err != nil {
		return nil, apperr.SetHint(err, "give a manifest file or the name of an available profile: ace profile list")
	}
	return parseManifest(a, name, text)
}

// maxProfiles is how many profiles a descriptor can list (04#fields).
const maxProfiles = 32

// install enables a profile, in place of any with the same ID. It fails with
// invalid_argument if the profile conflicts with an enabled one.
func install(s *config.Settings, known config.Vocabulary, m *profile.Manifest) error {
	set := profile.NewSet()
	others, err := known.Named(s.Profiles)
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(other *profile.Manifest) bool { return other.ID == m.ID })
	for _, each := range append(others, m) {
		if err := set.Install(each); err != nil {
			return err
		}
	}
	if len(others) == maxProfiles {
		return fault.New(fault.InvalidArgument, "%d profiles are already enabled, which is the maximum for a descriptor", len(others))
	}

	if !slices.Contains(s.Profiles, m.ID) {
		s.Profiles = append(s.Profiles, m.ID)
	}
	if _, ok := config.Official().Profile(m.ID); !ok {
		if s.Manifests == nil {
			s.Manifests = map[string]string{}
		}
		s.Manifests[m.ID] = string(m.Raw())
	}
	text, err := s.Encode()
	if err == nil && len(text) > config.ConfigLimit {
		err = fault.New(fault.InvalidArgument, "the installed manifests would total %d bytes; the limit is %d", len(text), config.ConfigLimit)
	}
	return err
}

// runProfileRemove disables a profile and removes its rule for accepting contact
// requests.
func runProfileRemove(ctx context.Context, a *command.Invocation, name string, dry bool) error {
	id, err := a.CurrentIdentity()
	if err != nil {
		return err
	}
	known, err := id.Settings.Vocabulary()
	if err != nil {
		return err
	}
	m, ok := known.Profile(name)
	if !ok {
		return unknownProfile(name)
	}
	if m.ID == profile.CoreID {
		return apperr.SetHint(apperr.Usagef("the profile %q is always enabled and cannot be removed", name), "list the other profiles: ace profile list")
	}
	if dry {
		return a.PrintJSON(newProfilePlan(id.Settings, m.ID))
	}
	if slices.Contains(id.Settings.Profiles, m.ID) {
		if err := a.Confirm(ctx, "Disable "+m.ID+" and reject its messages from now on?"); err != nil {
			return err
		}
	}
	_, hadRule := id.Settings.Accept[m.ID]
	err = a.ChangeSettings(id, func(s *config.Settings) error {
		s.Profiles = slices.DeleteFunc(s.Profiles, func(e string) bool { return e == m.ID })
		delete(s.Manifests, m.ID)
		delete(s.Accept, m.ID)
		return nil
	})
	if err != nil {
		return err
	}

	if hadRule {
		a.Say("removed the rule that accepted contact requests for %s", m.ID)
	}
	enabled := false
	return a.Print(newProfileLine(m, &enabled))
}

// newProfileLine describes a profile; enabled is null without an identity.
func newProfileLine(m *profile.Manifest, enabled *bool) profileLine {
	line := profileLine{ID: m.ID, Digest: m.Digest, Enabled: enabled}
	for _, msg := range m.Messages {
		line.Types = append(line.Types, msg.Type)
	}
	return line
}

func (r profileLine) Render(p *view.Page) {
	p.Row("profile", r.ID)
	p.Row("enabled", view.YesNo(r.Enabled != nil && *r.Enabled))
}

func newProfileNewCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "new ID",
		Short: "Print a starter manifest for your own profile",
		Long: `Print a starter manifest for your own profile. It defines one message type with
one text member. ID has the form NAMESPACE:NAME:VERSION.`,
		Example: "  ace profile new example:note:1 > note.json",
	}
	return a.Leaf(c, 1, 1, []any{manifestDraft{}}, func(_ context.Context, args []string) error { return runProfileNew(a, args[0]) })
}

// manifestDraft is a manifest as people write it.
type manifestDraft struct {
	ID       string         `json:"id"`
	Messages []messageDraft `json:"messages"`
}

type messageDraft struct {
	Type   string          `json:"type"`
	Schema json.RawMessage `json:"schema"`
}

const draftSchema = `{"type":"object","properties":{"message":{"type":"string","maxLength":4096}},"required":["message"],"additionalProperties":false}`

func (r manifestDraft) Render(p *view.Page) {
	text, _ := json.MarshalIndent(r, "", "  ") // cannot fail for these types
	p.Line("%s", text)
}

func runProfileNew(a *command.Invocation, id string) error {
	id = userinput.Word(id)
	draft := manifestDraft{ID: id, Messages: []messageDraft{{Type: id, Schema: json.RawMessage(draftSchema)}}}
	text, err := json.Marshal(draft)
	if err != nil {
		return err
	}
	if _, err := profile.ParseManifest(text); err != nil {
		hint := "an ID is NAMESPACE:NAME:VERSION, as in example:note:1"
		if strings.HasPrefix(id, "ace:") {
			hint = "the namespace ace: is reserved for the specification; choose your own, as in example:note:1"
		}
		return apperr.SetHint(&apperr.StatusError{Status: apperr.ExitUsage, Code: "", Err: err}, "%s", hint)
	}
	return a.Print(draft)
}
