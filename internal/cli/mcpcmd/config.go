package mcpcmd

import (
	"cmp"
	"context"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/mcp"
	"github.com/ace-toolkit/ace/internal/mcp/clientconfig"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

type configOptions struct {
	address, file    string
	write, remove    bool
	wake, unattended bool
	unnamed          bool
	serverFlags
}

// serverFlags are the flags of ace mcp that the settings pass on.
type serverFlags struct {
	admission, channel, channelText bool
	files, agent                    string
}

func (f serverFlags) words() (words []string) {
	if f.admission {
		words = append(words, "--allow-admission")
	}
	if f.channel {
		words = append(words, "--channel")
	}
	if f.channelText {
		words = append(words, "--channel-text")
	}
	if f.files != "" {
		words = append(words, "--files", f.files)
	}
	return append(words, clientconfig.AgentFlag(f.agent)...)
}

func newConfigCmd(a *command.Invocation) *cobra.Command {
	var o configOptions
	c := &cobra.Command{
		Use:               "config [CLIENT] [--write | --remove] [--wake] [--unattended] [flags]",
		ValidArgsFunction: a.Complete(1, command.Fixed(clientconfig.Names()...)),
		Short:             "Print or install the settings for an MCP client",
		Long: `Print the settings with which an MCP client starts ace mcp for this identity.
CLIENT is claude-code (the default), claude-desktop, codex, cursor, gemini,
openclaw, opencode or vscode. Many others read the same format as claude-code.

--write adds the settings to the client's file instead. Other servers, other
settings and comments stay. The server gets the data folder, configuration,
passphrase source, proxy and certificates that this command has. Each run
replaces all that an earlier one wrote, so repeat the flags that you still want.
In a Git repository, the server goes into your personal settings. If
policy.secrets has no value, it becomes ask.

--wake adds hooks to claude-code, codex, gemini, openclaw or opencode, so that
news starts a turn in an idle session and reaches a busy one. If your policy has
no budget, it sets one, so that two agents cannot answer each other forever.

The agent has the name of the project folder in which claude-code, codex, gemini
or opencode runs, and otherwise that of its client. --agent gives it another.
With --unnamed, it has no name and sees the whole mailbox.

--unattended lets the client call the tools without asking. The agent can then
read all your mail and write to any contact, within your policy.

--remove deletes the server, its hooks and its approvals from those settings.

With --http, the settings point to a running ace mcp --http or ace api serve, at
its loopback address or its --public-url. This machine then needs no identity.
The client and its hooks read the token from the variable ` + clientconfig.TokenVariable + `.`,
		Example: `  ace mcp config claude-code --wake --write
  ace mcp config codex --http 127.0.0.1:8765
  ace mcp config claude-code --http https://ann.example --wake --write`,
	}
	f := c.Flags()
	f.BoolVar(&o.write, "write", false, "add the settings to the client's file")
	f.BoolVar(&o.remove, "remove", false, "remove what this command has added to the client's files")
	f.BoolVar(&o.wake, "wake", false, "wake the client when there is news")
	f.BoolVar(&o.unattended, "unattended", false, "let the client call the tools without asking")
	f.StringVar(&o.file, "settings-file", "", "with --write or --remove, change `FILE` instead of the client's usual file")
	f.StringVar(&o.address, "http", "", "connect to the server at `ADDR`")
	f.BoolVar(&o.admission, "allow-admission", false, admissionUsage)
	f.StringVar(&o.agent, "agent", "", "give the agent this `NAME`; . is that of the project folder")
	command.NoEnv(f, "agent")
	f.BoolVar(&o.unnamed, "unnamed", false, "give the agent no name, so that it sees the whole mailbox")
	f.StringVar(&o.files, "files", "", filesUsage)
	f.BoolVar(&o.channel, "channel", false, "start the server with --channel (claude-code only)")
	f.BoolVar(&o.channelText, "channel-text", false, "start the server with --channel-text (claude-code only)")
	return a.Leaf(c, 0, 1, nil, func(ctx context.Context, args []string) error {
		return runConfig(ctx, a, append(args, clientconfig.ClaudeCode)[0], o)
	})
}

func runConfig(ctx context.Context, a *command.Invocation, typed string, o configOptions) error {
	name, err := userinput.Enum("CLIENT", strings.TrimSuffix(userinput.Word(typed), "-cli"), clientconfig.Names()...)
	switch {
	case err != nil:
		return app.AsUsage(err)
	case o.file != "" && !o.write && !o.remove:
		return apperr.Usagef("--settings-file needs --write or --remove")
	case o.wake && (o.channel || o.channelText):
		return apperr.Usagef("give --wake or --channel, not both; each would announce the same news")
	case (o.channel || o.channelText) && name != clientconfig.ClaudeCode:
		return apperr.Usagef("--channel works only with claude-code")
	}
	if o.write || o.remove {
		if err := a.LeaveToOwner(app.ChangeClient); err != nil {
			return err
		}
	}
	client := clientconfig.Named(name, a.ConfigDir(), a.IO.Env)
	client.File = cmp.Or(o.file, client.File)
	if o.file == "" && (o.write || o.remove) && client.InProject() {
		if root := repositoryRoot(ctx); root != "" {
			client = client.Personal(root, a.ConfigDir(), a.IO.Env)
		}
	}
	if o.remove {
		return removeSettings(ctx, a, client)
	}
	if err := client.Check(o.wake, o.unattended); err != nil {
		return err
	}
	if o.files, err = filesFolder(a, o.files); err != nil {
		return err
	}
	if o.agent, err = agentFor(a, client, o); err != nil {
		return err
	}
	setup := clientconfig.Setup{Unattended: o.unattended}
	if setup.Server, err = serverFor(a, client, o); err != nil {
		return err
	}
	if o.wake {
		if setup.Hook, err = watcherFor(a, name, o.address); err != nil {
			return err
		}
		setup.Hook.Agent = o.agent
		if err := client.CheckText(setup.Hook.Args); err != nil {
			return err
		}
	}
	if o.write { // without it, the output stays one document that other clients can use
		if setup.Shell, err = shellFor(a, o); err != nil {
			return err
		}
		return writeSettings(ctx, a, client, setup, o)
	}
	sayAgentName(a, o.agent)
	for _, edit := range client.Install(setup) {
		text, err := edit.Apply(nil)
		if err != nil {
			return err
		}
		if len(text) == 0 {
			continue
		}
		a.Say("add this to %s, or run the command again with --write:", edit.File)
		if _, err := a.IO.Out.Write(text); err != nil {
			return err
		}
	}
	return nil
}

// shellFor returns the variables that make a command in the agent's shell act as the agent, on
// the server's identity and under the server's policy.
func shellFor(a *command.Invocation, o configOptions) (map[string]string, error) {
	shell := map[string]string{app.SenderVariable: string(policy.Agent)}
	if o.agent != "" {
		shell[app.AgentVariable] = o.agent
	}
	// XDG_CONFIG_HOME would affect every program in the shell, so ACE_CONFIG names its file.
	if files := a.ConfigFiles(); a.Options.ConfigFile != "" || a.ConfigDir() != filepath.Join(a.IO.Env("HOME"), ".config") {
		shell["ACE_CONFIG"] = absolute(files[len(files)-1])
	}
	if o.address != "" { // the token selects the identity
		return shell, nil
	}
	id, err := a.CurrentIdentity()
	if err != nil {
		return nil, err
	}
	shell["ACE_AS"], shell["ACE_HOME"] = id.Name, absolute(a.DataDir())
	return shell, nil
}

// agentFor returns the value of --agent for the settings. It keeps a ".", because one file of
// settings can serve several projects.
func agentFor(a *command.Invocation, client clientconfig.Client, o configOptions) (string, error) {
	switch {
	case o.unnamed && o.agent != "":
		return "", apperr.Usagef("give --agent or --unnamed, not both")
	case o.address != "" && o.agent != "":
		return "", errTokenHasName()
	case o.address != "", o.unnamed:
		return "", nil
	case o.agent == "":
		return client.DefaultAgent(), nil
	case userinput.Trim(o.agent) == app.ProjectAgent:
		return app.ProjectAgent, nil
	}
	return a.AgentName(o.agent)
}

func errTokenHasName() error {
	return apperr.SetHint(apperr.Usagef("with --http, the token has the agent's name"), "omit --agent, and give it to ace token create")
}

// watcherFor returns the command that waits for a client's news. OpenClaw starts a server only
// for a turn, so its watcher must receive too, and needs all that a server needs.
func watcherFor(a *command.Invocation, client, address string) (*clientconfig.Hook, error) {
	if client != clientconfig.OpenClaw || address != "" {
		hook, err := hookOf(a, client, address)
		if err == nil && client == clientconfig.OpenClaw { // its plugin runs the arguments as they are
			hook.Args = append(hook.Args, clientconfig.WaitFlag)
		}
		return hook, err
	}
	l, err := launchOf(a, []string{"wait", "news", "--cursor", client, "--timeout", "0"})
	return &clientconfig.Hook{Args: append([]string{l.Command}, l.Args...), Env: l.Env}, err
}

func serverFor(a *command.Invocation, client clientconfig.Client, o configOptions) (clientconfig.Server, error) {
	if o.address == "" {
		launch, err := launchOf(a, []string{"mcp"}, o.words()...)
		if err != nil {
			return nil, err
		}
		return client.Stdio(launch)
	}
	if flags := o.words(); len(flags) > 0 {
		return nil, apperr.Usagef("with --http, give %s to ace mcp itself", flags[0])
	}
	url, err := serverURL(o.address)
	if err != nil {
		return nil, err
	}
	if url != "" {
		url += mcp.Path
	}
	return client.HTTP(url)
}
