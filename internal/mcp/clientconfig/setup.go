package clientconfig

import (
	"bytes"
	"fmt"
	"maps"
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/tomlfile"
	"github.com/ace-toolkit/ace/internal/userinput"
)

// Setup is what ace adds to a client's settings.
type Setup struct {
	Server Server
	// Hook, if not nil, wakes the client. The client must support that; see [Client.Check].
	Hook *Hook
	// Unattended lets the client call the tools without asking.
	Unattended bool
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
		return apperr.Hintf(apperr.Usagef("ace cannot wake %s", c.name), "omit --wake, and ask the model to wait for mail with waitSeconds of ace_inbox")
	case unattended:
		return apperr.Hintf(apperr.Usagef("ace cannot approve tools for %s", c.name), "omit --unattended, and allow the tools when the client asks")
	}
	return nil
}

// HookFile returns the file with the client's hooks, or "" if ace has none for it.
func (c Client) HookFile() string {
	switch c.name {
	case ClaudeCode:
		return filepath.Join(filepath.Dir(c.File), ".claude", "settings.local.json")
	case Codex:
		return filepath.Join(filepath.Dir(c.File), "hooks.json")
	case Gemini:
		return c.File
	case OpenCode:
		return filepath.Join(filepath.Dir(c.File), pluginFile)
	}
	return ""
}

// HasHook reports whether the content of [Client.HookFile] has a hook of ace.
func (c Client) HasHook(content []byte) bool {
	return bytes.Contains(content, []byte(hookWords+c.name))
}

// Install returns the edits that add a setup. They leave in place the hooks and
// approvals of an earlier one.
func (c Client) Install(s Setup) []Edit {
	server := maps.Clone(s.Server)
	switch {
	case s.Unattended && c.name == Codex:
		server["default_tools_approval_mode"] = "approve"
	case s.Unattended && c.name == Gemini:
		server["trust"] = true
	}
	main := Edit{c.File, func(old []byte) ([]byte, error) { return c.Merge(old, server) }}
	edits := []Edit{main}
	add := func(wanted bool, file string, edit func(node) error) {
		if wanted {
			edits = append(edits, jsonEdit(file, edit))
		}
	}
	switch c.name {
	case ClaudeCode:
		add(s.Hook != nil, c.HookFile(), func(root node) error { return c.addClaudeHooks(root, *s.Hook) })
		add(s.Unattended, c.HookFile(), func(root node) error { return root.include(serverName, "enabledMcpjsonServers") })
		add(s.Unattended, c.HookFile(), func(root node) error { return root.include(claudeTools, "permissions", "allow") })
	case Codex:
		add(s.Hook != nil, c.HookFile(), func(root node) error { return c.addCodexHooks(root, *s.Hook) })
	case Gemini:
		add(s.Hook != nil, c.File, func(root node) error { return c.addGeminiHooks(root, *s.Hook) })
	case OpenCode:
		add(s.Unattended, c.File, allowOpenCodeTools)
		add(s.Hook != nil, c.File, func(root node) error { return root.include("./"+pluginFile, "plugin") })
		if s.Hook != nil {
			edits = append(edits, Edit{c.HookFile(), func([]byte) ([]byte, error) { return s.Hook.plugin() }})
		}
	}
	return byFile(edits)
}

// The names under which clients know all tools of the server.
const (
	claudeTools   = "mcp__" + serverName
	openCodeTools = serverName + "_*"
)

func allowOpenCodeTools(root node) error {
	if all := root.find("permission").text(); all != "" { // short for {"*": all}
		if err := root.set(map[string]string{"*": all}, "permission"); err != nil {
			return err
		}
	}
	return root.set("allow", "permission", openCodeTools)
}

// Remove returns the edits that undo every [Client.Install].
func (c Client) Remove() []Edit {
	var edits []Edit
	add := func(file string, edit func(node)) {
		edits = append(edits, jsonEdit(file, func(root node) error { edit(root); return nil }))
	}
	if c.toml {
		edits = append(edits, Edit{c.File, c.removeFromTOML})
	} else {
		add(c.File, func(root node) { root.remove(c.table, serverName) })
	}
	switch c.name {
	case ClaudeCode:
		add(c.HookFile(), func(root node) {
			c.removeHooks(root)
			root.removeItems(is(serverName), "enabledMcpjsonServers")
			root.removeItems(is(claudeTools), "permissions", "allow")
		})
	case Codex:
		add(c.HookFile(), c.removeHooks)
	case Gemini:
		add(c.File, c.removeGeminiHooks)
	case OpenCode:
		add(c.File, func(root node) {
			root.remove("permission", openCodeTools)
			root.removeItems(is("./"+pluginFile), "plugin")
		})
		edits = append(edits, Edit{c.HookFile(), func([]byte) ([]byte, error) { return nil, nil }})
	}
	return byFile(edits)
}

func (c Client) removeFromTOML(old []byte) ([]byte, error) {
	text, err := tomlfile.Unset(c.File, old, tomlfile.Key{c.table, serverName})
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

func jsonEdit(file string, edit func(node) error) Edit {
	return Edit{file, func(old []byte) ([]byte, error) {
		before := userinput.UTF8(old)
		text, err := editJSON(before, edit)
		switch {
		case err != nil:
			return nil, uneditable(file, err)
		case bytes.Equal(text, before):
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
			OpenCode:   "news now wakes an idle session once it has had a prompt, and reaches a busy one",
		}[c.name])
	}
	return append(notes, "next: "+c.confirmation(s))
}

func (c Client) confirmation(s Setup) string {
	switch {
	case c.name == ClaudeCode && !s.Unattended:
		return "start claude in this folder and accept the new server ace; the default answer declines it"
	case c.name == ClaudeCode:
		return "start claude in this folder, and trust the folder if it asks"
	case c.name == Codex && s.Hook != nil:
		return "restart codex and trust the hooks when it says that they need review"
	case c.name == Gemini:
		return "restart gemini and trust your folder if it asks; it disables servers in an untrusted folder"
	case c.name == Codex, c.name == OpenCode:
		return "restart " + c.name + "; there is nothing to confirm"
	}
	return "restart " + c.name + ", and allow the server ace if it asks"
}
