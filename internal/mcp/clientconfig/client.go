// Package clientconfig knows the settings files of MCP clients, and adds the ace
// server and its hooks to them without touching anything else.
package clientconfig

import (
	"cmp"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/apperr"
)

const (
	// ClaudeCode is the client whose format most others read too.
	ClaudeCode = "claude-code"
	// Codex, Gemini, OpenClaw and OpenCode are the other clients that ace can wake.
	Codex, Gemini, OpenClaw, OpenCode = "codex", "gemini", "openclaw", "opencode"
	vsCode                            = "vscode"
	// TokenVariable is the variable from which a client reads its token.
	TokenVariable = "ACE_MCP_TOKEN"
)

// Names lists the known clients.
func Names() []string {
	return []string{ClaudeCode, "claude-desktop", Codex, "cursor", Gemini, OpenClaw, OpenCode, vsCode}
}

// Client is the settings format of an MCP client.
type Client struct {
	// File is the usual settings file. It may be relative or start with ~.
	File string
	// ProjectFile is the usual file if [Client.Personal] has replaced it, or "".
	ProjectFile string

	name      string
	toml      bool
	within    []string // the path to the object that has table
	table     string   // the member that holds the servers
	typed     bool     // a server states its transport in the member "type"
	expands   string   // text that starts a reference to a variable; "" if there is none
	urlMember string   // "" if the client has only stdio
	auth      Server   // the members that make the client send its token
}

// Server is the members of one server in a settings file.
type Server map[string]any

// Named returns one of [Names]. configDir is the user's XDG configuration folder.
func Named(name, configDir string, env func(string) string) Client {
	bearer := func(reference string) Server {
		return Server{"headers": map[string]string{"Authorization": "Bearer ${" + reference + "}"}}
	}
	c := Client{name: name, table: "mcpServers", expands: "${", urlMember: "url"}
	switch name {
	case "claude-desktop":
		c.File, c.expands, c.urlMember = filepath.Join(applicationDir(configDir), "Claude", "claude_desktop_config.json"), "", ""
	case Codex:
		c.File, c.toml, c.table = filepath.Join(cmp.Or(env("CODEX_HOME"), "~/.codex"), "config.toml"), true, "mcp_servers"
		c.expands, c.auth = "", Server{"bearer_token_env_var": TokenVariable}
	case "cursor":
		c.File, c.typed, c.auth = "~/.cursor/mcp.json", true, bearer("env:"+TokenVariable)
	case Gemini: // its member "url" means the older SSE transport
		c.File, c.expands, c.urlMember, c.auth = "~/.gemini/settings.json", "$", "httpUrl", bearer(TokenVariable)
	case OpenClaw:
		state := cmp.Or(env("OPENCLAW_STATE_DIR"), filepath.Join(cmp.Or(env("OPENCLAW_HOME"), "~"), ".openclaw"))
		c.File, c.within, c.table = cmp.Or(env("OPENCLAW_CONFIG_PATH"), filepath.Join(state, "openclaw.json")), []string{"mcp"}, "servers"
		c.auth = bearer(TokenVariable)
		c.auth["transport"] = "streamable-http"
	case OpenCode:
		c.File, c.table, c.expands = filepath.Join(configDir, "opencode", "opencode.json"), "mcp", "{env:"
		c.auth = Server{"type": "remote", "headers": map[string]string{"Authorization": "Bearer {env:" + TokenVariable + "}"}}
	case vsCode:
		c.File, c.table, c.typed, c.auth = ".vscode/mcp.json", "servers", true, bearer("env:"+TokenVariable)
	default:
		c.File, c.typed, c.auth = ".mcp.json", true, bearer(TokenVariable)
	}
	return c
}

// applicationDir returns the folder in which desktop applications keep their settings.
func applicationDir(configDir string) string {
	if runtime.GOOS == "darwin" {
		return "~/Library/Application Support"
	}
	return configDir
}

// serverPath is the path to our entry in a JSON file.
func (c Client) serverPath() []string { return append(slices.Clone(c.within), c.table, serverName) }

// Launch is a command line with its environment.
type Launch struct {
	Command string
	Args    []string
	Env     map[string]string
}

// Stdio returns a server that the client starts itself.
func (c Client) Stdio(l Launch) (Server, error) {
	words := append([]string{l.Command}, l.Args...)
	if err := c.CheckText(slices.AppendSeq(slices.Clone(words), maps.Values(l.Env))); err != nil {
		return nil, err
	}
	if c.name == OpenCode {
		return Server{"type": "local", "command": words, "environment": l.Env}, nil
	}
	server := Server{"command": l.Command, "args": l.Args, "env": l.Env}
	if c.typed {
		server["type"] = "stdio"
	}
	return server, nil
}

// CheckText refuses text that the client would take for a variable, because the clients
// have no way to escape it.
func (c Client) CheckText(texts []string) error {
	for _, text := range texts {
		if c.expands != "" && strings.Contains(text, c.expands) {
			return apperr.SetHint(apperr.Usagef("%s would replace the %s in %q with a variable", c.name, c.expands, text),
				"use a path without it, or move the passphrase command into the configuration: ace help config")
		}
	}
	return nil
}

// HTTP returns a server that runs at url, which is "" for a Unix socket.
func (c Client) HTTP(url string) (Server, error) {
	switch {
	case c.urlMember == "":
		return nil, apperr.SetHint(apperr.Usagef("the settings file of %s cannot name an HTTP server", c.name), "omit --http")
	case url == "":
		return nil, apperr.SetHint(apperr.Usagef("the settings of %s cannot name a Unix socket", c.name), "use a loopback port, such as 127.0.0.1:8765")
	}
	server := maps.Clone(c.auth)
	server[c.urlMember] = url
	if c.typed && c.name != "cursor" { // Cursor derives the transport from the URL
		server["type"] = "http"
	}
	return server, nil
}
