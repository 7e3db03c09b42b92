package mcpcmd

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/BurntSushi/toml"
	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/mcp"
	"github.com/ace-toolkit/ace/internal/userinput"
)

// tokenVariable is the variable from which a client reads its token.
const tokenVariable = "ACE_MCP_TOKEN"

// client is the settings format of an MCP client.
type client struct {
	file, table string
	http        map[string]any // the members other than url; nil if the client has only stdio
}

func clientNames() []string {
	return []string{"claude-code", "claude-desktop", "codex", "cursor", "vscode"}
}

func clientNamed(name string) client {
	header := func(reference string) map[string]string {
		return map[string]string{"Authorization": "Bearer ${" + reference + "}"}
	}
	switch name {
	case "claude-desktop":
		return client{"claude_desktop_config.json", "mcpServers", nil}
	case "codex":
		return client{"~/.codex/config.toml", "mcp_servers", map[string]any{"bearer_token_env_var": tokenVariable}}
	case "cursor":
		return client{"~/.cursor/mcp.json", "mcpServers", map[string]any{"headers": header("env:" + tokenVariable)}}
	case "vscode":
		return client{".vscode/mcp.json", "servers", map[string]any{"type": "http", "headers": header("env:" + tokenVariable)}}
	}
	return client{".mcp.json", "mcpServers", map[string]any{"type": "http", "headers": header(tokenVariable)}}
}

func newConfigCmd(a *command.Invocation) *cobra.Command {
	var address string
	var admission bool
	c := &cobra.Command{
		Use:               "config [CLIENT] [--http ADDR] [--allow-admission]",
		ValidArgsFunction: a.Complete(1, command.Fixed(clientNames()...)),
		Short:             "Print the settings for an MCP client",
		Long: `Print the settings with which an MCP client starts ace mcp for this identity.
CLIENT is claude-code (the default), claude-desktop, codex, cursor or vscode.
Many other clients read the same format as claude-code.

With --http, the settings point to a running ace mcp --http instead. The client
then reads its token from the variable ` + tokenVariable + `.`,
		Example: `  ace mcp config > .mcp.json
  ace mcp config codex --http 127.0.0.1:8765`,
	}
	c.Flags().StringVar(&address, "http", "", "connect to the server at `ADDR`")
	c.Flags().BoolVar(&admission, "allow-admission", false, admissionUsage)
	return a.Leaf(c, 0, 1, nil, func(_ context.Context, args []string) error {
		name, err := userinput.Enum("CLIENT", append(args, "claude-code")[0], clientNames()...)
		if err != nil {
			return app.AsUsage(err)
		}
		var server map[string]any
		switch {
		case address != "" && admission:
			return apperr.Usagef("with --http, give --allow-admission to ace mcp itself")
		case address != "":
			server, err = httpServer(name, address)
		case admission:
			server, err = stdioServer(a, "--allow-admission")
		default:
			server, err = stdioServer(a)
		}
		if err != nil {
			return err
		}
		return printSettings(a, clientNamed(name), server)
	})
}

func httpServer(name, typed string) (map[string]any, error) {
	address, err := mcp.ParseAddress(typed)
	server := clientNamed(name).http
	switch {
	case err != nil:
		return nil, err
	case server == nil:
		return nil, apperr.Hintf(apperr.Usagef("the settings file of %s cannot name an HTTP server", name), "omit --http")
	case address.URL() == "":
		return nil, apperr.Hintf(apperr.Usagef("the settings of %s cannot name a Unix socket", name), "use a loopback port, such as 127.0.0.1:8765")
	}
	server["url"] = address.URL()
	return server, nil
}

// stdioServer uses absolute paths, because clients start a server in another folder
// and with few environment variables.
func stdioServer(a *command.Invocation, flags ...string) (map[string]any, error) {
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	program, err := os.Executable()
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	args := append([]string{"mcp", "--as", id.Name, "--home", absolute(a.DataDir())}, flags...)
	if file := a.Options.ConfigFile; file != "" {
		args = append(args, "--config", absolute(file))
	}
	if encrypted, _ := id.Store.Encrypted(); encrypted { // ace mcp reports unreadable keys
		a.Warn("a client cannot type the passphrase of %s; set a passphrase source in the configuration, or use --http", id.Name)
	}
	// Without the variable, the server could miss the configuration that has the policy.
	return map[string]any{"command": program, "args": args, "env": map[string]string{"XDG_CONFIG_HOME": absolute(a.ConfigDir())}}, nil
}

func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}

func printSettings(a *command.Invocation, c client, server map[string]any) error {
	a.Say("add this to %s:", c.file)
	settings := map[string]any{c.table: map[string]any{"ace": server}}
	if filepath.Ext(c.file) == ".toml" {
		encoder := toml.NewEncoder(a.IO.Out)
		encoder.Indent = ""
		return encoder.Encode(settings)
	}
	encoder := json.NewEncoder(a.IO.Out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(settings)
}
