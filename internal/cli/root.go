package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/cli/agentcmd"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/configcmd"
	"github.com/ace-toolkit/ace/internal/cli/doctorcmd"
	"github.com/ace-toolkit/ace/internal/cli/filecmd"
	"github.com/ace-toolkit/ace/internal/cli/identitycmd"
	"github.com/ace-toolkit/ace/internal/cli/inspectcmd"
	"github.com/ace-toolkit/ace/internal/cli/links"
	"github.com/ace-toolkit/ace/internal/cli/listencmd"
	"github.com/ace-toolkit/ace/internal/cli/mailboxcmd"
	"github.com/ace-toolkit/ace/internal/cli/mcpcmd"
	"github.com/ace-toolkit/ace/internal/cli/meshcmd"
	"github.com/ace-toolkit/ace/internal/cli/messagecmd"
	"github.com/ace-toolkit/ace/internal/cli/peercmd"
	"github.com/ace-toolkit/ace/internal/cli/relaycmd"
	"github.com/ace-toolkit/ace/internal/cli/roomcmd"
	"github.com/ace-toolkit/ace/internal/cli/tuicmd"
	"github.com/ace-toolkit/ace/internal/cli/unlockcmd"
	"github.com/ace-toolkit/ace/internal/cli/webcmd"
)

// The groups of commands in help.
const (
	groupIdentity = "identity"
	groupPeople   = "people"
	groupMessages = "messages"
	groupAgents   = "agents"
	groupInspect  = "inspect"
	groupOther    = "other"
)

// entry is a command directly below ace.
type entry struct {
	group string
	names []string // the name and its aliases
	make  func(*command.Invocation) *cobra.Command
}

func entries() []entry {
	host := links.Host{SetUp: identitycmd.SetUp}
	return []entry{
		{groupIdentity, []string{"init"}, identitycmd.NewInitCmd},
		{groupIdentity, []string{"identity", "id"}, identitycmd.NewIdentityCmd},
		{groupIdentity, []string{"status"}, identitycmd.NewStatusCmd},
		{groupIdentity, []string{"publish"}, identitycmd.NewPublishCmd},
		{groupIdentity, []string{"unpublish"}, identitycmd.NewUnpublishCmd},
		{groupIdentity, []string{"card"}, identitycmd.NewCardCmd},
		{groupIdentity, []string{"unlock"}, unlockcmd.NewUnlockCmd},
		{groupIdentity, []string{"lock"}, unlockcmd.NewLockCmd},
		{groupPeople, []string{"pair"}, peercmd.PairCmd(host)},
		{groupPeople, []string{"join"}, peercmd.JoinCmd(host)},
		{groupPeople, []string{"room"}, roomcmd.RoomCmd(host)},
		{groupPeople, []string{"find"}, peercmd.NewFindCmd},
		{groupPeople, []string{"lookup"}, peercmd.NewLookupCmd},
		{groupPeople, []string{"connect"}, peercmd.NewConnectCmd},
		{groupPeople, []string{"contact"}, peercmd.NewContactCmd},
		{groupPeople, []string{"why"}, peercmd.NewWhyCmd},
		{groupMessages, []string{"send"}, messagecmd.NewSendCmd},
		{groupMessages, []string{"ask"}, messagecmd.NewAskCmd},
		{groupMessages, []string{"pull"}, messagecmd.NewPullCmd},
		{groupMessages, []string{"tui"}, tuicmd.NewTUICmd},
		{groupMessages, []string{"web"}, webcmd.NewWebCmd},
		{groupMessages, []string{"inbox"}, mailboxcmd.InboxCmd(tuicmd.Open)},
		{groupMessages, []string{"read"}, newReadCmd},
		{groupMessages, []string{"reply"}, mailboxcmd.NewReplyCmd},
		{groupMessages, []string{"file"}, filecmd.NewFileCmd},
		{groupMessages, []string{"search"}, mailboxcmd.NewSearchCmd},
		{groupMessages, []string{"archive"}, mailboxcmd.NewArchiveCmd},
		{groupMessages, []string{"trash"}, mailboxcmd.NewTrashCmd},
		{groupMessages, []string{"restore"}, mailboxcmd.NewRestoreCmd},
		{groupMessages, []string{"ack"}, mailboxcmd.NewAckCmd},
		{groupMessages, []string{"unack"}, mailboxcmd.NewUnackCmd},
		{groupMessages, []string{"listen"}, listencmd.NewListenCmd},
		{groupMessages, []string{"service"}, newServiceCmd},
		{groupMessages, []string{"wait"}, messagecmd.NewWaitCmd},
		{groupMessages, []string{"maintain"}, messagecmd.NewMaintainCmd},
		{groupMessages, []string{"wake"}, messagecmd.NewWakeCmd},
		{groupMessages, []string{"outbox"}, messagecmd.NewOutboxCmd},
		{groupMessages, []string{"trace"}, messagecmd.NewTraceCmd},
		{groupMessages, []string{"thread"}, messagecmd.NewThreadCmd},
		{groupMessages, []string{"quarantine"}, messagecmd.NewQuarantineCmd},
		{groupMessages, []string{"mesh"}, newMeshCmd},
		{groupMessages, []string{"custody"}, meshcmd.NewCustodyCmd},
		{groupAgents, []string{"mcp"}, newMCPCmd},
		{groupAgents, []string{"agent"}, agentcmd.NewAgentCmd},
		{groupAgents, []string{"api"}, newAPICmd},
		{groupAgents, []string{"token"}, mcpcmd.NewTokenCmd},
		{groupAgents, []string{"skill"}, mcpcmd.NewSkillCmd},
		{groupInspect, []string{"doctor"}, doctorcmd.NewDoctorCmd},
		{groupInspect, []string{"explain"}, inspectcmd.NewExplainCmd},
		{groupInspect, []string{"audit"}, inspectcmd.NewAuditCmd},
		{groupInspect, []string{"profile"}, inspectcmd.NewProfileCmd},
		{groupInspect, []string{"inspect"}, inspectcmd.NewInspectCmd},
		{groupInspect, []string{"packet"}, inspectcmd.NewPacketCmd},
		{groupInspect, []string{"kel"}, inspectcmd.NewKELCmd},
		{groupInspect, []string{"descriptor"}, inspectcmd.NewDescriptorCmd},
		{groupInspect, []string{"permit"}, inspectcmd.NewPermitCmd},
		{groupInspect, []string{"delegation"}, inspectcmd.NewDelegationCmd},
		{groupOther, []string{"demo"}, newDemoCmd},
		{groupOther, []string{"config"}, configcmd.NewConfigCmd},
		{groupOther, []string{"relay"}, relaycmd.NewRelayCmd},
		{groupOther, []string{"version"}, newVersionCmd},
		{"", []string{"interop"}, newInteropCmd},
	}
}

func newReadCmd(a *command.Invocation) *cobra.Command { return mailboxcmd.NewReadCmd(a, roomcmd.Read) }

func newMCPCmd(a *command.Invocation) *cobra.Command { return mcpcmd.NewMCPCmd(a, version().Version) }

func newAPICmd(a *command.Invocation) *cobra.Command { return mcpcmd.NewAPICmd(a, version().Version) }

func newServiceCmd(a *command.Invocation) *cobra.Command {
	return listencmd.NewServiceCmd(a, mcpcmd.APIServer(a), webcmd.Server(a))
}

func newMeshCmd(a *command.Invocation) *cobra.Command {
	return meshcmd.NewMeshCmd(a, listencmd.NewMeshServeCmd(a))
}

// wholeTree lists the commands that need the complete command tree.
func wholeTree() []entry {
	return []entry{
		{groupOther, []string{"completion"}, newCompletionCmd},
		{groupOther, []string{"man"}, newManCmd},
		{"", []string{"gen"}, newGenCmd},
	}
}

// root builds the command tree without opening any file. To start quickly, it builds
// only the top-level commands that args name, or all if args name none.
func root(a *command.Invocation, args []string) *cobra.Command {
	a.WholeTree = func() *cobra.Command { return root(command.NewInvocation(a.IO), nil) }
	a.Options.AdminSocket = func() string { return relaycmd.AdminSocket(a) }
	a.Answers = map[*cobra.Command][]any{}
	root := bareRoot(a)
	for _, e := range entries() {
		if slices.ContainsFunc(args, func(arg string) bool { return slices.Contains(e.names, arg) }) {
			root.AddCommand(e.make(a))
		}
	}
	if root.HasSubCommands() && !slices.ContainsFunc(args, needsWholeTree) {
		return root
	}
	root = bareRoot(a)
	root.AddGroup(
		&cobra.Group{ID: groupIdentity, Title: "Identity:"},
		&cobra.Group{ID: groupPeople, Title: "Peers:"},
		&cobra.Group{ID: groupMessages, Title: "Messages:"},
		&cobra.Group{ID: groupAgents, Title: "AI agents:"},
		&cobra.Group{ID: groupInspect, Title: "Diagnostics and protocol tools:"},
		&cobra.Group{ID: groupOther, Title: "Relay and setup:"},
	)
	for _, e := range append(entries(), wholeTree()...) {
		c := e.make(a)
		c.GroupID = e.group
		root.AddCommand(c)
	}
	root.SetHelpCommand(newHelpCmd(a))
	root.SetHelpCommandGroupID(groupOther)
	root.InitDefaultHelpCmd()
	a.CompleteOption(root, "as", command.IdentityValues)
	a.CompleteOption(root, "color", command.Fixed("auto", "always", "never"))
	a.CompleteOption(root, "time", command.Fixed("rfc3339", "unix", "relative"))
	return root
}

func needsWholeTree(arg string) bool {
	if arg == "help" || arg == cobra.ShellCompRequestCmd || arg == cobra.ShellCompNoDescRequestCmd {
		return true
	}
	return slices.ContainsFunc(wholeTree(), func(e entry) bool { return slices.Contains(e.names, arg) })
}

// bareRoot builds the root command without subcommands.
func bareRoot(a *command.Invocation) *cobra.Command {
	root := &cobra.Command{
		Use:   "ace",
		Short: "Post-quantum agent identities and private messages",
		Long: `ace is the command-line toolkit for the ACE protocol: post-quantum identities
for agents and people, private messages with signed receipts, and a relay.`,
		Example: `  ace pair bob --relay URL                 # get a link; Bob runs ace join
  ace demo                                 # watch a complete exchange
  ace relay serve --dev --echo &           # start a local relay and echo agent
  ace init --yes --relay dev               # create your identity
  ace send --connect echo "hello" --wait   # send and wait for the receipt
  ace wait message                         # read the reply`,
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	root.SetIn(a.IO.In)
	root.SetOut(a.IO.Out)
	root.SetErr(a.IO.Err)
	root.SetFlagErrorFunc(a.FlagError)
	root.SetHelpCommand(&cobra.Command{Use: "help", Hidden: true})
	a.AddGlobalFlags(root)
	a.AsGroup(root)
	addVersionFlag(a, root)
	return root
}

// execute runs one command line.
func execute(ctx context.Context, a *command.Invocation, args []string) error {
	a.Options.Command, a.Args = "ace", args
	root := root(a, args)
	for _, arg := range args { // so that flag parsing errors are JSON too
		if arg == "--json" || strings.HasPrefix(arg, "--jq") || strings.HasPrefix(arg, "--fields") {
			a.Flags.JSON = true
		}
		if arg == "--" {
			break
		}
	}
	root.SetArgs(args)
	var helpErr error // cobra's help function cannot return an error
	root.SetHelpFunc(func(c *cobra.Command, _ []string) {
		if helpErr = a.CheckSubcommand(c); helpErr == nil {
			writeHelp(a, c)
		}
	})
	cmd, err := root.ExecuteContextC(ctx)
	return explainOfficial(cmd, cmp.Or(err, helpErr))
}
