package clientconfig

import (
	"slices"
	"strings"
)

// Hook is the command line of ace mcp hook for a client and an identity. For OpenClaw, it is
// that of ace wait news.
type Hook struct {
	Args  []string          // the program and its arguments
	Shell string            // the same, quoted for a shell
	Env   map[string]string // variables that it needs; only OpenClaw has any
	// Agent is the value of --agent, or "". It needs no quoting.
	Agent string
	// Remote says that the hook asks a server.
	Remote bool
}

// hookWords and the client's name identify a hook of ace.
const hookWords = " mcp hook "

// WaitFlag makes a hook wait for news.
const WaitFlag = "--wait"

// watchSeconds is the timeout of a hook that waits, 23 days. Without one, clients kill
// it after minutes. A JavaScript timer overflows after 24.8 days.
const watchSeconds = 2_000_000

// checkSeconds limits how long an unresponsive server delays a prompt.
const checkSeconds = 5

type object = map[string]any

// Waiting returns the shell command that waits for news.
func (h Hook) Waiting() string { return h.command(WaitFlag) }

// command returns the shell command with flags.
func (h Hook) command(flags ...string) string {
	return strings.Join(slices.Concat([]string{h.Shell}, flags, AgentFlag(h.Agent)), " ")
}

// AgentFlag returns the arguments that give a command an agent's name, which may be "".
func AgentFlag(name string) []string {
	if name == "" {
		return nil
	}
	return []string{"--agent", name}
}

// Clients take exit status 2 of a hook as a verdict, and ace uses it for usage errors.
// The commands therefore turn every failure into 1.
const neverBlocks = " || exit 1"

// addClaudeHooks starts a watcher at every event after which there may be none. Claude
// Code wakes when one exits with 2. The watcher exits with 3 if it is not needed.
func (c Client) addClaudeHooks(root node, h Hook) error {
	hook := object{
		"type": "command", "command": h.Waiting() + " >&2 && exit 2; [ $? = 3 ]", "asyncRewake": true, "timeout": watchSeconds,
		"rewakeSummary": "ACE mailbox", "rewakeMessage": "News:",
	}
	for _, event := range []string{"SessionStart", "UserPromptSubmit", "PostToolUse", "Stop"} {
		hook := hook
		if h.Remote && event == "UserPromptSubmit" { // Claude Code shows the user only the failure of a hook for which it waits
			hook = object{"type": "command", "command": h.command() + neverBlocks, "timeout": checkSeconds}
		}
		if err := c.setHook(root, event, hook); err != nil {
			return err
		}
	}
	return nil
}

// addCodexHooks starts a watcher with a prompt. The second hook serves the sessions
// that the watcher cannot reach, such as codex exec.
func (c Client) addCodexHooks(root node, h Hook) error {
	if err := c.setHook(root, "UserPromptSubmit", object{"type": "command", "command": h.Waiting() + neverBlocks, "async": true, "timeout": watchSeconds}); err != nil {
		return err
	}
	return c.setHook(root, "PostToolUse", object{"type": "command", "command": h.command() + neverBlocks})
}

// geminiSetting is a general setting without which Gemini CLI drops a watcher's output.
type geminiSetting struct {
	key   string
	value any
}

func geminiSettings() []geminiSetting {
	return []geminiSetting{{"tools.shell.backgroundCompletionBehavior", "inject"}, {"experimental.modelSteering", true}}
}

// addGeminiHooks adds the settings that are missing, and names them in the description
// of a hook, so that they can be told from the user's own. It allows the watcher's
// command alone: approving it in the client would allow every ace command.
func (c Client) addGeminiHooks(root node, h Hook) error {
	earlier, description := c.findHook(root, "SessionStart").find("description").text(), "Added by ace mcp config"
	for _, s := range geminiSettings() {
		path := strings.Split(s.key, ".")
		missing := root.find(path...).Value == nil
		if missing {
			if err := root.set(s.value, path...); err != nil {
				return err
			}
		}
		if missing || strings.Contains(earlier, s.key) {
			description += ", with " + s.key
		}
	}
	allowed := "run_shell_command(" + h.Shell + " " + WaitFlag + ")" // a prefix, so that any project's name may follow
	root.removeItems(func(n node) bool { return c.isOurs(n) && n.text() != allowed }, "tools", "allowed")
	if err := root.include(allowed, "tools", "allowed"); err != nil {
		return err
	}
	if err := c.setHook(root, "SessionStart", object{"type": "command", "name": "ace-start", "command": h.command() + neverBlocks, "description": description}); err != nil {
		return err
	}
	return c.setHook(root, "AfterTool", object{"type": "command", "name": "ace-news", "command": h.command() + neverBlocks})
}

// Obstacles returns the user's own settings, in the content of [Client.HookFile], that
// keep a hook from waking the client.
func (c Client) Obstacles(content []byte) (keys []string) {
	_, _ = c.editJSON(content, func(root node) error { // another file has no such settings
		if root.find("disableAllHooks").decode() == true {
			keys = append(keys, "disableAllHooks")
		}
		for _, s := range append(geminiSettings(), geminiSetting{"hooksConfig.enabled", true}) {
			if value := root.find(strings.Split(s.key, ".")...).decode(); c.name == Gemini && value != nil && value != s.value {
				keys = append(keys, s.key)
			}
		}
		return nil
	})
	return keys
}

func (c Client) removeGeminiHooks(root node) {
	description := c.findHook(root, "SessionStart").find("description").text()
	for _, s := range geminiSettings() {
		if path := strings.Split(s.key, "."); strings.Contains(description, s.key) && root.find(path...).decode() == s.value {
			root.remove(path...)
		}
	}
	root.removeItems(c.isOurs, "tools", "allowed")
	c.removeHooks(root)
}

// isOurs reports whether a string names ace mcp hook for this client.
func (c Client) isOurs(command node) bool { return c.HasHook([]byte(command.text())) }

func (c Client) isOurHook(hook node) bool { return c.isOurs(hook.find("command")) }

// findHook returns the hook of ace for an event. Claude Code, Codex and Gemini CLI all
// list groups of hooks by event.
func (c Client) findHook(root node, event string) node {
	for _, group := range root.find("hooks", event).items() {
		hooks := group.find("hooks").items()
		if i := slices.IndexFunc(hooks, c.isOurHook); i >= 0 {
			return hooks[i]
		}
	}
	return node{}
}

func (c Client) setHook(root node, event string, hook object) error {
	if earlier := c.findHook(root, event); earlier.Value != nil {
		return earlier.replace(hook)
	}
	return root.push(object{"hooks": []object{hook}}, "hooks", event)
}

func (c Client) removeHooks(root node) {
	events, _ := root.find("hooks").decode().(object)
	for event := range events {
		root.removeItems(func(group node) bool { return group.removeItems(c.isOurHook, "hooks") }, "hooks", event)
	}
}
