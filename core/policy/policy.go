// Package policy decides which messages an identity may send and receive. A
// [Policy] is an ordered list of rules. The first matching rule applies, and a
// message that matches none is allowed.
//
// A policy is local, like a spam filter. It is not part of the protocol and is
// not revealed to peers.
//
// Plumbing: this package is exported for the rest of ace. Its names stay compatible,
// but programs should start from the packages that docs/library.md lists.
package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
)

// Direction selects outgoing or incoming messages.
type Direction string

// The directions.
const (
	Out Direction = "out" // messages to a peer
	In  Direction = "in"  // messages from a peer
)

// Action is what a rule does with a message.
type Action string

// The actions.
const (
	Allow Action = "allow"
	Ask   Action = "ask"  // hold for the owner's approval; outgoing messages only
	Deny  Action = "deny" // refuse an outgoing message, or quarantine an incoming one
)

// DefaultApprovalTTL is how long a message awaits approval by default, in
// seconds.
const DefaultApprovalTTL = 86400

// Rule applies an action to matching messages. An empty Type, Peer or By matches
// all.
type Rule struct {
	Direction Direction // "" means Out
	Type      string    // a message type, or a prefix ending in ":*", such as ace:commerce:*
	Peer      string    // an ACE ID, a petname or @name@host
	Do        Action
	By        Sender // who sends the message; outgoing messages only
}

// Policy holds an identity's rules. The zero value allows every message.
type Policy struct {
	Rules       []Rule
	ApprovalTTL int64 // seconds that a message awaits approval; 0 means one day
	Budget      Budget
	// Secrets applies if content of an agent or a handler has a private key or an access
	// token. It can only restrict what the rules allow. "" means Allow.
	Secrets Action
	// Sender is who writes the messages of the endpoint that follows this policy. ""
	// means Owner.
	Sender Sender
}

// Decision is the result of [Policy.Decide]. Rule is the number of the matching
// rule, starting at 1, or 0 if none matched.
type Decision struct {
	Do   Action
	Rule int
}

// Names resolves a petname or handle to an ACE ID. It returns "" for an unknown
// name.
type Names func(name string) (aceID string, err error)

// Decide returns the action for a message to or from a peer. If it reaches a
// rule for this direction and type that names an unknown peer, it fails instead
// of skipping the rule.
//
// Code: invalid_argument with an [*UnknownPeer].
func (p Policy) Decide(d Direction, peer, messageType string, names Names) (Decision, error) {
	for i, r := range p.Rules {
		if r.direction() != d || !r.matchesType(messageType) || !r.By.includes(p.Sender) {
			continue
		}
		is, err := r.isAbout(peer, i+1, names)
		if err != nil {
			return Decision{}, err
		}
		if is {
			return Decision{r.Do, i + 1}, nil
		}
	}
	return Decision{Do: Allow}, nil
}

// Resolve checks that every peer named in the rules is known.
//
// Code: invalid_argument with an [*UnknownPeer].
func (p Policy) Resolve(names Names) error {
	for i, r := range p.Rules {
		if _, err := r.isAbout("", i+1, names); err != nil {
			return err
		}
	}
	return nil
}

// TTL returns ApprovalTTL, or [DefaultApprovalTTL] if that is 0.
func (p Policy) TTL() int64 {
	if p.ApprovalTTL == 0 {
		return DefaultApprovalTTL
	}
	return p.ApprovalTTL
}

func (r Rule) direction() Direction {
	if r.Direction == "" {
		return Out
	}
	return r.Direction
}

func (r Rule) matchesType(messageType string) bool {
	if strings.HasSuffix(r.Type, ":*") {
		return strings.HasPrefix(messageType, strings.TrimSuffix(r.Type, "*"))
	}
	return r.Type == "" || r.Type == messageType
}

// isAbout reports whether the rule applies to peer. number is used in errors.
func (r Rule) isAbout(peer string, number int, names Names) (bool, error) {
	if r.Peer == "" || wire.IsACEID(r.Peer) {
		return r.Peer == "" || r.Peer == peer, nil
	}
	id, err := names(r.Peer)
	if err == nil && id == "" || fault.CodeOf(err) == fault.InvalidArgument { // a malformed name counts as unknown
		err = fault.Wrap(fault.InvalidArgument, &UnknownPeer{number, r.Peer})
	}
	return id == peer, err
}

// Denied is the error for a message that a rule or [Policy.Secrets] denies.
type Denied struct {
	Rule   int // rule number, starting at 1; 0 for a secret
	Type   string
	Secret string // the kind and the place of the secret, or ""
}

func (e *Denied) Error() string {
	if e.Secret != "" {
		return "the policy denies secrets, and there is " + e.Secret
	}
	return fmt.Sprintf("policy rule %d denies %.80q", e.Rule, e.Type)
}

// NeedsApproval is the error for content of an agent or a handler that needs the owner's
// approval but cannot be held, such as the note of a contact request.
type NeedsApproval struct {
	Rule   int    // rule number, starting at 1; 0 for a secret, or if the budget is used up
	Secret string // the kind and the place of the secret, or ""
}

func (e *NeedsApproval) Error() string {
	if e.Secret != "" {
		return "a secret requires the owner's approval, and there is " + e.Secret
	}
	if e.Rule == 0 {
		return "the budget for agents and handlers is used up"
	}
	return fmt.Sprintf("policy rule %d requires the owner's approval", e.Rule)
}

// UnknownPeer is the error for a rule that names an unknown peer.
type UnknownPeer struct {
	Rule int // rule number, starting at 1
	Name string
}

func (e *UnknownPeer) Error() string {
	return fmt.Sprintf("policy rule %d: no peer is known as %.80q", e.Rule, e.Name)
}

// BadRule is the error for an invalid rule.
type BadRule struct {
	Number int    // rule number, starting at 1
	Key    string // the invalid setting: direction, type, peer, by or do
	Value  string
	Why    string
	Known  []string // the allowed values, or nil if they cannot be listed
}

func (e *BadRule) Error() string {
	return fmt.Sprintf("policy rule %d: %s %.80q: %s", e.Number, e.Key, e.Value, e.Why)
}

// Check validates the policy and reports the first invalid rule as a [*BadRule].
// If types is not nil, it lists the known message types, and a rule that matches
// none of them is invalid.
//
// Code: invalid_argument.
func (p Policy) Check(types []string) error {
	for i, r := range p.Rules {
		if bad := r.check(types); bad != nil {
			bad.Number = i + 1
			return fault.Wrap(fault.InvalidArgument, bad)
		}
	}
	if p.ApprovalTTL < 0 {
		return fault.New(fault.InvalidArgument, "the approval timeout must not be negative")
	}
	if p.Sender != "" && !slices.Contains(Senders(), p.Sender) {
		return fault.New(fault.InvalidArgument, "the sender must be owner, agent or handler, not %.80q", p.Sender)
	}
	if !slices.Contains([]Action{"", Allow, Ask, Deny}, p.Secrets) {
		return fault.New(fault.InvalidArgument, "the action for secrets must be allow, ask or deny, not %.80q", p.Secrets)
	}
	return p.Budget.check()
}

func (r Rule) check(types []string) *BadRule {
	directions, actions := []string{string(Out), string(In)}, []string{string(Allow), string(Ask), string(Deny)}
	senders := []string{string(Owner), string(Agent), string(Handler), string(Automatic)}
	switch {
	case r.Direction != "" && !slices.Contains(directions, string(r.Direction)):
		return &BadRule{Key: "direction", Value: string(r.Direction), Why: "must be out or in", Known: directions}
	case !slices.Contains(actions, string(r.Do)):
		return &BadRule{Key: "do", Value: string(r.Do), Why: "must be allow, ask or deny", Known: actions}
	case r.direction() == In && r.Do == Ask:
		return &BadRule{Key: "do", Value: string(r.Do), Why: "a rule for incoming messages must be allow or deny"}
	case r.By != "" && !slices.Contains(senders, string(r.By)):
		return &BadRule{Key: "by", Value: string(r.By), Why: "must be owner, agent, handler or automatic", Known: senders}
	case r.By != "" && r.direction() == In:
		return &BadRule{Key: "by", Value: string(r.By), Why: "applies only to outgoing messages"}
	case r.Type != "" && types != nil && !slices.ContainsFunc(types, r.matchesType):
		return &BadRule{Key: "type", Value: r.Type, Why: "does not match any known message type", Known: append(prefixes(types), types...)}
	}
	return nil
}

// prefixes returns the patterns for the types of a profile.
func prefixes(types []string) (patterns []string) {
	for _, t := range types {
		if parts := strings.Split(t, ":"); len(parts) > 3 {
			pattern := strings.Join(parts[:len(parts)-2], ":") + ":*"
			if !slices.Contains(patterns, pattern) {
				patterns = append(patterns, pattern)
			}
		}
	}
	return patterns
}
