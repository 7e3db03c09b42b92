package command

import (
	"slices"
	"strings"
)

// AgentRight says what happens when an agent's shell runs a command.
type AgentRight int

// The rights.
const (
	// Free commands only read, or do what an agent's tools may do by default.
	Free AgentRight = iota + 1
	// Announced commands can undo a decision of the owner. They work, and the owner is told.
	Announced
	// AnnouncedIfEnded commands are announced if they ask a peer for a contact that the owner has ended.
	AnnouncedIfEnded
	// AnnouncedIfChanged commands are announced if they change more of the configuration than the display.
	AnnouncedIfChanged
	// OwnerOnly commands refuse an agent with [app.App.LeaveToOwner]. Each does that itself,
	// because some have forms that are allowed.
	OwnerOnly
)

// agentRights lists every command, separated by commas. "with" names flags of which one must be
// given for the right to apply, and "without" those that must not. Otherwise the command is [Free].
func agentRights() map[AgentRight]string {
	return map[AgentRight]string{
		OwnerOnly: `outbox approve, outbox deny, quarantine release, quarantine drop, config edit,
			mcp config with write remove, token create, room delete, room share,
			web, web link, service install web`,
		AnnouncedIfChanged: `config set, config unset, custody config, identity use`,
		AnnouncedIfEnded:   `connect, send`,
		Announced: `quarantine show, tui, inbox with tui, inbox prune, outbox prune, trash delete, trash empty,
			pair without list, join, contact accept, contact invite, contact import, contact unblock,
			contact revoke, contact forget, contact erase, contact name, room rename,
			room mute, room unmute, room create, room invite without list, room accept, room decline, room remove, room transfer, room leave,
			publish, unpublish, card set, profile install, profile remove,
			delegation issue, delegation publish, delegation withdraw,
			identity backup create, identity backup restore, identity delegate, identity destroy,
			identity export with secret, identity move, identity passphrase, identity recover, identity rename,
			identity rotate, identity relay add, identity relay remove, identity relay trust,
			token revoke, agent forget, service uninstall, service uninstall api, wake set, wake clear, custody erase,
			web revoke, service uninstall web, service renew,
			relay allow, relay disallow, relay ban, relay unban, relay invite, relay uninvite, relay drain,
			relay handle release, relay handle reserve, relay id purge, relay id resume, relay id suspend,
			relay quota set, relay backup, relay migrate, relay reset, relay restore, relay install, relay uninstall`,
		Free: `init, status, unlock, lock, find, lookup, why, ask, pull, read, reply, search, archive, trash, restore,
			ack, unack, listen, listen unit, maintain, trace, doctor, explain, audit, inspect, skill, demo, version,
			identity new, identity import, identity list, identity log, identity next-root, identity safety,
			identity show, identity backup verify, identity relay list,
			card diff, card registration, card show, room list, room read, room show, room withdraw,
			contact block, contact reject, contact list, contact requests, contact show,
			inbox list, file cancel, file list, file save, file show, service install, service status,
			service install api, service status api, service status web, web sessions,
			wait answer, wait contact, wait message, wait news, wait peer, wait receipt, wait registered, wait relay,
			outbox abandon, outbox list, outbox retry, outbox show, thread list, thread show, quarantine list,
			mesh peers, mesh serve, mesh status, custody export, custody list, custody show, custody status, custody verify,
			mcp, mcp hook, agent list, api openapi, api serve, token list,
			profile digest, profile list, profile new, profile show, packet verify, kel verify, descriptor verify,
			permit list, permit renew, permit verify, delegation list, delegation verify,
			config check, config get, config path, config show,
			relay serve, relay status, relay unit, relay verify, relay check-config, relay gc, relay bench listen,
			relay bench send, relay handle list, relay id list, relay id show, relay quota show,
			completion, man, gen, help, interop`,
	}
}

// AgentRule is what an agent may do with one command.
type AgentRule struct {
	Command       string // such as "contact unblock"
	Right         AgentRight
	With, Without []string // names of flags
}

// AgentRules returns the rules of all commands.
func AgentRules() (rules []AgentRule) {
	for right, list := range agentRights() {
		for entry := range strings.SplitSeq(list, ",") {
			entry, without, _ := strings.Cut(entry, " without ")
			name, with, _ := strings.Cut(entry, " with ")
			rules = append(rules, AgentRule{strings.TrimSpace(name), right, strings.Fields(with), strings.Fields(without)})
		}
	}
	return rules
}

// agentRight returns the right for a run of a command. isSet reports whether a flag is on. A
// command without a rule is announced.
func agentRight(name string, isSet func(flag string) bool) AgentRight {
	rules := AgentRules()
	switch i := slices.IndexFunc(rules, func(r AgentRule) bool { return r.Command == name }); {
	case isSet("dry-run"):
		return Free
	case i < 0:
		return Announced
	case len(rules[i].With) > 0 && !slices.ContainsFunc(rules[i].With, isSet), slices.ContainsFunc(rules[i].Without, isSet):
		return Free
	default:
		return rules[i].Right
	}
}
