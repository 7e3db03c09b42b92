package mcp

import (
	"context"
	"encoding/json"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
)

func (c *call) identity(ctx context.Context) (result, error) {
	status, err := c.endpoint.Status(ctx, core.StatusOptions{Offline: true})
	if err != nil {
		return result{}, err
	}
	enabled, err := c.session.Identity().Settings.Enabled()
	if err != nil {
		return result{}, err
	}
	wanted, err := c.messageType()
	if err != nil {
		return result{}, err
	}
	members := object{
		"aceId": status.ACEID, "handle": view.OrNull(status.Handle), "relay": status.Relay, "contact": status.Contact,
		"pendingMessages": status.OutboxPending, "awaitingApproval": status.Held, "contactRequests": status.Requests,
		"keyExpiresAt": view.TimeOrNull(status.UsableUntil), "filesFolder": view.OrNull(c.options.Files),
		"agent": view.OrNull(c.session.Agent(ctx).Name()),
	}
	if status.UsableUntil != 0 && status.UsableUntil-c.session.Now() < app.KeyEndsSoon {
		members["warning"] = "messaging stops when the signing key expires at keyExpiresAt; ask the owner to run ace identity delegate"
	}
	for _, finding := range status.Findings {
		if finding.Code == "handle" && c.caller.Only == "" {
			members["handleWarning"] = finding.Message + "; tell the owner"
		}
	}

	profiles := []object{}
	for _, p := range enabled {
		types := []string{}
		for _, m := range p.Messages {
			if p.ID == file.ID && m.Type != file.ID {
				continue // the packets that carry a file's content are not messages
			}
			types = append(types, m.Type)
			if m.Type == wanted {
				members["bodySchema"] = json.RawMessage(describeSchema(m.Schema.Value(), memberDescriptions(m.Type), "").Canonical())
			}
		}
		profiles = append(profiles, object{"id": p.ID, "types": types})
	}
	if wanted != "" && members["bodySchema"] == nil {
		return result{}, badCall(say("call %s without arguments to list the types", aceIdentity), "no enabled profile has the type %.80q", wanted)
	}
	members["profiles"] = profiles
	members["agents"], err = c.otherAgents(ctx)
	return newResult(members), err
}

// messageType expands the argument type, which may be a short name or absent.
func (c *call) messageType() (string, error) {
	if !c.args.has("type") {
		return "", nil
	}
	known, err := c.session.Identity().Settings.Vocabulary()
	if err != nil {
		return "", err
	}
	return app.MessageType("type", c.args.text("type"), known)
}

// profileID expands the argument profile, which may be a short name or absent.
func (c *call) profileID() string {
	typed := c.args.text("profile")
	if known, ok := config.Official().Profile(typed); ok {
		return known.ID
	}
	return typed
}

// filterPeer resolves an optional argument that names a peer.
func (c *call) filterPeer(ctx context.Context, argument string) (string, error) {
	if !c.args.has(argument) {
		return "", nil
	}
	return c.peers.Resolve(ctx, c.args.text(argument))
}
