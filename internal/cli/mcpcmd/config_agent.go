package mcpcmd

import (
	"context"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/mcp/clientconfig"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// sayAgentName reports the name that the value of --agent gives a client's agent.
func sayAgentName(a *command.Invocation, agent string) {
	switch agent {
	case "":
	case app.ProjectAgent:
		a.Say("the agent has the name of the folder in which you start the client; here that is +%s", agents.FolderName(a.ProjectFolder()))
		warnOfNamesake(a)
	default:
		a.Say("the agent's name is +%s", agent)
	}
}

// warnOfNamesake warns if the agent of this project has the same name as that of another folder.
func warnOfNamesake(a *command.Invocation) {
	id, err := a.CurrentIdentity()
	if err != nil { // without an identity, there are no other agents
		return
	}
	if other := a.AgentsOf(id).Namesake(a.ProjectFolder()); other != "" {
		a.Warn("the agent in %s is also named +%s, so the two share their mail; to separate them, run ace mcp config here with --agent NAME",
			termtext.Line(other), agents.FolderName(other))
	}
}

// recordProjectFolder lets a later set-up find this project, whose agent has the folder's name.
func recordProjectFolder(a *command.Invocation) {
	if id, err := a.CurrentIdentity(); err == nil {
		_ = a.AgentsOf(id).RecordFolder(a.ProjectFolder()) // it serves only a warning
	}
}

// checkOtherFolders refuses to make a repository's one server another agent while a
// different folder has hooks or shell variables for the present one.
func checkOtherFolders(ctx context.Context, a *command.Invocation, client clientconfig.Client, server clientconfig.Server) error {
	if client.ProjectFile == "" || client.HookFile() == "" {
		return nil
	}
	flag, was := client.ChangesAgent(settingsIn(a, client.File), server)
	if flag == "" {
		return nil
	}
	others := otherFolders(ctx, client)
	if len(others) == 0 {
		return nil
	}
	setting := flag + " " + was
	if was == "" {
		setting = "no " + flag
	}
	return apperr.SetHint(apperr.Usagef("claude-code has one server for all folders of this repository, and %s is set up for it with %s", others[0], setting),
		"nothing was changed; use the same setting here, or run ace mcp config claude-code --remove and set up each folder again. Without --agent, each agent has the name of its folder")
}

// settingsIn returns the content of a client's file, or nil. An edit of that file reports why
// it cannot be read.
func settingsIn(a *command.Invocation, file string) []byte {
	path, err := a.Path(file)
	if err != nil || file == "" {
		return nil
	}
	content, _ := settingsFiles.Content(path)
	return content
}
