package policy

import (
	"cmp"

	"github.com/ace-toolkit/ace/core/fault"
)

// Sender is who writes an outgoing message.
type Sender string

// The senders.
const (
	Owner   Sender = "owner"   // a person, or a script of theirs
	Agent   Sender = "agent"   // an AI agent, or a client of the HTTP API
	Handler Sender = "handler" // a program that runs for a received message
	// Automatic stands for Agent and Handler in a rule.
	Automatic Sender = "automatic"
)

// Senders returns the values of [Policy.Sender].
func Senders() []Sender { return []Sender{Owner, Agent, Handler} }

// IsAutomatic reports whether s is an agent or a handler.
func (s Sender) IsAutomatic() bool { return s == Agent || s == Handler }

// includes reports whether a rule for s applies to a sender.
func (s Sender) includes(sender Sender) bool {
	return s == "" || s == cmp.Or(sender, Owner) || s == Automatic && sender.IsAutomatic()
}

// Budget limits the messages that agents and handlers together queue without
// approval. A message past a limit is held, even if a rule allows it. The periods end
// at the current time. 0 means no limit.
type Budget struct {
	PerHour, PerDay         int64 // to all peers together
	PeerPerHour, PeerPerDay int64 // to each peer
}

// Counter returns how many automatic messages were queued in the last seconds: those
// to peer, or all if peer is "".
type Counter func(peer string, seconds int64) (int64, error)

// Allows reports whether the budget has room for another message to peer.
func (b Budget) Allows(peer string, count Counter) (bool, error) {
	const hour, day = 3600, 86400
	for _, l := range []struct {
		limit   int64
		peer    string
		seconds int64
	}{{b.PeerPerHour, peer, hour}, {b.PerHour, "", hour}, {b.PeerPerDay, peer, day}, {b.PerDay, "", day}} {
		if l.limit == 0 {
			continue
		}
		if used, err := count(l.peer, l.seconds); err != nil || used >= l.limit {
			return false, err
		}
	}
	return true, nil
}

func (b Budget) check() error {
	if min(b.PerHour, b.PerDay, b.PeerPerHour, b.PeerPerDay) < 0 {
		return fault.New(fault.InvalidArgument, "a limit of the budget must not be negative")
	}
	return nil
}
