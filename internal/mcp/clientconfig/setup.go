package clientconfig

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Setup is what ace adds to a client's settings.
type Setup struct {
	Server Server
	// Hook, if not nil, wakes the client. The client must support that; see [Client.Check].
	Hook *Hook
	// Unattended lets the client call the tools without asking.
	Unattended bool
	// Shell has the variables for the agent's shell, which not every client can set.
	Shell map[string]string
}

// Edit is a change of one file. Apply gets the file's content, which is empty if the
// file is missing. An empty result means that nothing is left of the file.
type Edit struct {
	File  string
	Apply func(old []byte) ([]byte, error)
}

// Check fails if ace cannot wake the client or approve its tools, and is asked to.
func (c Client) Check(wake, unattended bool) error {
	switch {
	case c.HookFile() != "":
	case wake:
		return apperr.SetHint(apperr.Usagef("ace cannot wake %s", c.name), "omit --wake, and ask the model to wait for mail with waitSeconds of ace_inbox")
	case unattended:
		return apperr.SetHint(apperr.Usagef("ace cannot approve tools for %s", c.name), "omit --unattended, and allow the tools when the client asks")
	}
	return nil
}

// HookFile returns the file with the client's hooks, or "" if ace has none for it.
func (c Client) HookFile() string {
	switch c.name {
	case ClaudeCode:
		return filepath.Join(filepath.Dir(cmp.Or(c.ProjectFile, c.File)), ".claude", "settings.local.json")
	case Codex:
		return filepath.Join(filepath.Dir(c.File), "hooks.json")
	case Gemini:
		return c.File
	case OpenCode:
		return filepath.Join(filepath.Dir(c.File), openCodeWake)
	case OpenClaw:
		return filepath.Join(filepath.Dir(c.File), openClawDir, "index.js")
	}
	return ""
}

// HasHook reports whether the content of [Client.HookFile] has a hook of ace.
func (c Client) HasHook(content []byte) bool {
	return bytes.Contains(content, []byte(hookWords+c.name)) || c.name == OpenClaw && len(content) > 0
}

// Install returns the edits that add a setup. They replace all that an earlier one added.
func (c Client) Install(s Setup) []Edit {
	server := maps.Clone(s.Server)
	approve := func(member string, value any) {
		if server[member] = value; !s.Unattended {
			server[member] = withdrawn{value}
		}
	}
	switch c.name {
	case Codex:
		approve("default_tools_approval_mode", "approve")
	case Gemini:
		approve("trust", true)
	}
	main := Edit{c.File, func(old []byte) ([]byte, error) { return c.Merge(old, server) }}
	return byFile(slices.Concat([]Edit{main}, c.extras(s), c.leaveProjectFile()))
}

// Remove returns the edits that undo every [Client.Install].
func (c Client) Remove() []Edit {
	main := c.jsonEdit(c.File, func(root node) error { root.remove(c.serverPath()...); return nil })
	if c.toml {
		main.Apply = func(old []byte) ([]byte, error) { return c.unsetTOML(old, tomlfile.Key{c.table, serverName}) }
	}
	edits := append([]Edit{main}, c.extras(Setup{})...)
	if c.ProjectFile != "" {
		edits = append(edits, c.jsonEdit(c.ProjectFile, func(root node) error { root.remove(c.table, serverName); return nil }))
	}
	return byFile(edits)
}

// RemoveFrom returns the edits that undo what [Client.Install] has added to another folder of the
// repository. The client must be a result of [Client.Personal].
func (c Client) RemoveFrom(folder string) []Edit {
	c.ProjectFile = filepath.Join(folder, c.ProjectFile)
	return byFile(c.extras(Setup{}))
}

func (c Client) unsetTOML(old []byte, key tomlfile.Key) ([]byte, error) {
	text, err := tomlfile.Unset(c.File, old, key)
	switch {
	case err != nil:
		return nil, uneditable(c.File, err)
	case bytes.Equal(text, userinput.UTF8(old)):
		return old, nil
	case len(bytes.TrimSpace(text)) == 0:
		return nil, nil
	}
	return append(bytes.TrimRight(text, "\n"), '\n'), nil
}

func (c Client) jsonEdit(file string, edit func(node) error) Edit {
	return Edit{file, func(old []byte) ([]byte, error) {
		before := userinput.UTF8(old)
		text, err := c.editJSON(before, edit)
		switch {
		case err != nil:
			return nil, uneditable(file, err)
		case bytes.Equal(bytes.TrimSpace(text), bytes.TrimSpace(before)):
			return old, nil
		case strings.Join(strings.Fields(string(text)), "") == "{}":
			return nil, nil
		}
		return text, nil
	}}
}

// byFile joins consecutive edits of one file.
func byFile(edits []Edit) (joined []Edit) {
	for _, e := range edits {
		last := len(joined) - 1
		if last < 0 || joined[last].File != e.File {
			joined = append(joined, e)
			continue
		}
		first := joined[last].Apply
		joined[last].Apply = func(old []byte) ([]byte, error) {
			text, err := first(old)
			if err != nil {
				return nil, err
			}
			return e.Apply(text)
		}
	}
	return joined
}

// Notes returns what the user must know after a setup is installed. The last note is
// what is still to be confirmed in the client.
func (c Client) Notes(s Setup) (notes []string) {
	if s.Unattended {
		notes = append(notes, fmt.Sprintf("%s now calls the ace tools without asking: the agent can read all your mail, write to any contact, and ask or block peers. Only your policy limits it", c.name))
	} else if asks := map[string]string{
		ClaudeCode: "claude-code asks before it calls a tool, and claude -p refuses the call",
		Codex:      "codex asks before it calls most tools, and codex exec cancels the call",
		Gemini:     "gemini asks before it calls a tool, and gemini -p omits the tools",
	}[c.name]; asks != "" {
		notes = append(notes, asks+"; add --unattended to approve the ace tools")
	}
	if s.Hook != nil {
		notes = append(notes, map[string]string{
			ClaudeCode: "news now wakes an idle session, and reaches a busy one",
			Codex:      "news now wakes an idle session once it has had a prompt, and reaches a busy one",
			Gemini:     "news now reaches a busy session. gemini cannot be woken without the model's help: the model is asked to start a watcher in the background, and again after each notice",
			OpenClaw:   "news now starts a turn in the main session while the gateway runs",
			OpenCode:   "news now wakes an idle session once it has had a prompt, and reaches a busy one",
		}[c.name])
	}
	if s.Shell != nil && !c.marksShell() {
		notes = append(notes, fmt.Sprintf("%s cannot mark its shell: an ace command that the model runs there counts as yours, so the policy for agents does not apply to it. To prevent that, start %[1]s with ACE_SENDER=agent in its environment", c.name))
	}
	return append(notes, "next: "+c.confirmation(s))
}

func (c Client) confirmation(s Setup) string {
	switch {
	case c.name == ClaudeCode && !s.Unattended && c.ProjectFile == "":
		return "start claude in this folder and accept the new server ace; the default answer declines it"
	case c.name == ClaudeCode:
		return "start claude in this folder, and trust the folder if it asks"
	case c.name == Codex && s.Hook != nil:
		return "restart codex and trust the hooks when it says that they need review"
	case c.name == Gemini:
		return "restart gemini and trust your folder if it asks; it disables servers in an untrusted folder"
	case c.name == OpenClaw:
		return "run openclaw gateway restart; there is nothing to confirm"
	case c.name == Codex, c.name == OpenCode:
		return "restart " + c.name + "; there is nothing to confirm"
	}
	return "restart " + c.name + ", and allow the server ace if it asks"
}
