package diagnosis

import (
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

const (
	// keyWarningSeconds is how long before the signing key expires that it is reported.
	keyWarningSeconds = 30 * 86400
	// dueLifetime is the remaining lifetime, in seconds, below which a descriptor awaits the next
	// command. Upkeep renews it halfway to its expiry, and reports a failure itself.
	dueLifetime = wire.MaxDescriptorLifetime/2 - 2*presence.UpkeepInterval
	// urgentLifetime is the remaining lifetime below which that command is urgent. It is what an
	// identity has left that runs every six days.
	urgentLifetime = 86400
)

// Key returns the findings that need only the key event log.
func Key(log *kel.State, now int64) []*Finding {
	var r Report
	r.checkSigningKey(log, now)
	r.checkLogLength(log)
	return r.Findings
}

func (x *exam) checkKey(*store.Tx) error {
	x.Findings = append(x.Findings, Key(x.Identity.State(), x.Identity.SigningTime(x.now))...)
	return nil
}

func (r *Report) checkSigningKey(log *kel.State, now int64) {
	const code = "signing_key"
	switch d := log.Delegated(); {
	case d == nil:
		r.add(Problem, code, "no signing key is delegated, so you cannot send or receive").run("identity delegate").stopsAll(OwnKeyEnded)
	case !log.Usable(now):
		r.add(Problem, code, "the signing key has expired, so you cannot send or receive").run("identity delegate").
			advise("check first that the clock is correct", "").stopsAll(OwnKeyEnded)
	case d.NotAfter == 0:
		r.add(OK, code, "the signing key does not expire")
	case d.NotAfter-now < keyWarningSeconds:
		r.add(Warning, code, "the signing key expires in %s", count((d.NotAfter-now)/86400, "day")).run("identity delegate")
	default:
		r.add(OK, code, "the signing key is valid for %s", count((d.NotAfter-now)/86400, "more day"))
	}
}

// checkLogLength checks the room left in the log. Two events are reserved for an
// emergency, and strangers accept only a short log (05#flow).
func (r *Report) checkLogLength(log *kel.State) {
	const code = "kel_budget"
	room, events := log.Budget(), len(log.Events())
	left := count(room.Appends(), "more event")
	switch {
	case room.Emergency():
		r.add(Problem, code, "you cannot renew the signing key: the history of your keys has room for only %s, reserved for replacing stolen keys", left).
			advise("ace identity recover frees the room used under the current root; otherwise create a new identity", "")
	case !room.Routine():
		r.add(Warning, code, "the history of your keys has room for only %s, too few for a routine rotation", left).
			advise("this lasts until ace identity recover frees the room used under the current root, or you create a new identity; "+
				"until then, rotate only in an emergency, and use long-lived signing keys", "identity delegate --not-after 366d")
	default:
		r.add(OK, code, "the history of your keys has %s and room for %s", count(events, "event"), left)
	}
	if events > wire.MaxStrangerKELEvents {
		r.add(Notice, "kel_strangers", "the history of your keys has %d events, and strangers refuse contact requests if it has more than %d", events, wire.MaxStrangerKELEvents).
			advise("ask new peers to run ace contact invite, then import their file with ace contact import", "")
	}
}

// checkDescriptor checks what the store records as published.
func (x *exam) checkDescriptor(*store.Tx) error {
	const code = "descriptor"
	switch d := x.Descriptor; {
	case x.MeshOnly:
		x.add(Notice, "no_relay", "the identity has no relay, so only the mesh can reach it").advise("to add one", "publish --relay URL").hidesIdentity()
	case x.Relay == "":
		x.add(Warning, "no_relay", "there is no relay yet, so nobody can reach you").advise("choose one", "publish --relay URL").hidesIdentity()
	case x.Withdrawn:
		x.add(Notice, "withdrawn", "you have unregistered the identity, so nobody can reach it").run("publish").hidesIdentity()
	case d.ExpiresAt == 0:
		x.add(Warning, code, "nothing is published yet, so peers cannot find this identity").run("publish").hidesIdentity()
	case d.ExpiresAt <= x.now:
		x.add(Problem, code, "your entry at the relay expired %s, so nobody can reach you", x.when(d.ExpiresAt)).run("publish").hidesIdentity()
	case d.Stale:
		// A relay drops the descriptor when the log changes (07#registration).
		x.add(Problem, code, "your entry at the relay was signed with an earlier key, so nobody can look you up").run("publish").hidesIdentity()
	case !x.Presence.IsCurrent(d.Relay) && x.Move.KnownAt != "":
		x.add(Warning, code, "nothing is published at %s, so peers cannot find this identity there", x.Relay).
			advise("remove --relay or ACE_RELAY", "").hidesIdentity()
	case !x.Presence.IsCurrent(d.Relay):
		x.add(Problem, "move", "your relay is %s, but your entry was last published at %s", x.Relay, d.Relay).run("maintain").hidesIdentity()
	case d.ExpiresAt-x.now < urgentLifetime:
		x.add(Warning, code, "peers cannot reach you once your entry at the relay expires %s", x.when(d.ExpiresAt)).run("maintain").
			advise("any command that sends or receives renews it too", "")
	case d.ExpiresAt-x.now < dueLifetime:
		x.add(Notice, code, "your entry at the relay expires %s, and the next command that sends or receives renews it", x.when(d.ExpiresAt)).run("maintain")
	default:
		x.add(OK, code, "your entry at the relay expires %s, and ace renews it by itself", x.when(d.ExpiresAt))
	}
	return nil
}

// checkMove reports what is unfinished after a change of relays.
func (x *exam) checkMove(*store.Tx) error {
	m, move := x.Move, "identity move "+x.Relay
	if m.KnownAt != "" {
		x.add(Warning, "move", "the relay %s is only temporary, and your contacts know you at %s", x.Relay, m.KnownAt).
			advise("remove --relay or ACE_RELAY, or move", move)
	}
	switch untried := m.Untold - m.Away; {
	case untried > 0 && m.Overlap:
		x.add(Warning, "move", "your relays have changed, and %s may not know yet", count(untried, "contact")).run("maintain")
	case untried > 0:
		x.add(Warning, "move", "your relay has changed, and %s may still send to the old one", count(untried, "contact")).run("maintain")
	}
	if m.Away > 0 {
		x.add(Notice, "move", "%s could not be told of the change of relays, and may be away", count(m.Away, "contact")).
			advise("nothing; ace keeps trying for 30 days after the change", "")
	}
	for _, relay := range m.Undrained {
		if x.isOldAddress(relay) {
			continue
		}
		x.add(Notice, "former_relay", "the last fetch from your former relay %s failed, and messages may be waiting there", relay).
			advise("if it is running again, fetch them", move)
	}
	return nil
}

// checkBlocks skips an unregistered identity, whose blocks follow the next publication.
func (x *exam) checkBlocks(*store.Tx) error {
	if x.UnconfirmedBlocks > 0 && x.Relay != "" && !x.Withdrawn {
		x.add(Warning, "blocks", "the relay has not confirmed %s to block or unblock", count(x.UnconfirmedBlocks, "decision")).run("maintain")
	}
	return nil
}
