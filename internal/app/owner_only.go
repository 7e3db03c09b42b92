package app

import (
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/text/secretscan"
)

// OwnerAction is an action that changes or overrules a guard against agents. Its
// text completes the sentence "an agent cannot".
type OwnerAction string

// The actions that only the owner may take.
const (
	DecideHold       OwnerAction = "approve or deny a held message"
	DecideLink       OwnerAction = "admit or refuse this peer"
	DecideQuarantine OwnerAction = "release or drop a quarantined message"
	ChangePolicy     OwnerAction = "change the policy"
	EditConfig       OwnerAction = "edit the configuration, which has the policy"
	ChangeClient     OwnerAction = "change the settings of an MCP client"
	CreateToken      OwnerAction = "create a token"
	SignIn           OwnerAction = "serve the owner's page or make a sign-in link for it"
)

// LeaveToOwner returns an error if an agent runs this process. A handler is the owner's own
// program and may automate these actions, except that it must not lift the holds that guard it.
//
// Code: not_permitted.
func (a *App) LeaveToOwner(action OwnerAction) error { return leaveToOwner(a.sender, action) }

// LeaveToOwner is [App.LeaveToOwner] for a session, which may serve an agent.
func (s *Session) LeaveToOwner(action OwnerAction) error { return leaveToOwner(s.Sender, action) }

func leaveToOwner(who func() (policy.Sender, error), action OwnerAction) error {
	sender, err := who()
	if err != nil || !sender.IsAutomatic() || sender == policy.Handler && action != DecideHold && action != SignIn {
		return err
	}
	subject := "an agent"
	if sender == policy.Handler {
		subject = "a handler"
	}
	return apperr.SetHint(fault.New(fault.NotPermitted, "%s cannot %s", subject, action), "ask the owner, who can do this in a terminal of their own")
}

// IsAutomatic reports whether an agent or a handler runs this process.
func (a *App) IsAutomatic() bool {
	sender, _ := a.sender() // a command that depends on the sender reports an invalid one
	return sender.IsAutomatic()
}

// IsAutomatic reports whether an agent or a handler writes the session's messages.
func (s *Session) IsAutomatic() bool { return s.forAgent.Load() || s.app.IsAutomatic() }

// CheckPublic applies policy.secrets to the free text that an agent or a handler has changed in
// the published settings of an identity. A card cannot be held, so ask refuses it too.
//
// Code: not_permitted.
func (a *App) CheckPublic(id *Identity, before config.Settings) error {
	if do := a.Config().SecretsOf(id.Name); !a.IsAutomatic() || do != policy.Ask && do != policy.Deny {
		return nil
	}
	text := func(s config.Settings) string {
		return fmt.Sprintln(s.Description, s.Image, s.Tags, s.Pay, s.ERC8004, s.ThirdPartyExt)
	}
	found := secretscan.First([]byte(text(id.Settings)))
	if found.Kind == "" || text(id.Settings) == text(before) {
		return nil
	}
	return apperr.SetHint(fault.New(fault.NotPermitted, "your public entry at the relay would publish %s", found.Kind), "nothing was changed; leave the secret out")
}
