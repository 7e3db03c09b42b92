package core

import (
	"context"
	"math"
	"slices"

	"github.com/ace-toolkit/ace/core/internal/diagnosis"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// StatusOptions configures [Endpoint.Status].
type StatusOptions struct {
	Offline bool // do not contact the relay
	// Contacts adds findings about each contact's permits. It verifies two signatures per contact.
	Contacts bool
	// Installations asks each relay whether another installation has published the identity, and
	// records the answer. Without it, Status reports only what a pull or upkeep has found.
	Installations bool
}

// Status summarizes an endpoint's keys, publication and queues.
type Status struct {
	ACEID             string
	UsableUntil       int64 // when the signing key expires; 0 if there is no expiry
	KELSeq            int64 // sequence number of the last log event
	Relay             string
	Reachable         bool   // the identity is registered and has a usable descriptor
	Answered          bool   // the relay was contacted and responded
	Registered        bool   // the relay confirmed the registration
	Unclear           bool   // registration is unknown: the relay is busy or refuses the local clock
	ClockRefused      bool   // the relay refuses the local clock
	KeysReplaced      bool   // see [Endpoint.KeysReplaced]
	DescriptorExpires int64  // expiry of the last published descriptor, or 0
	DescriptorStale   bool   // the log has changed since the descriptor was signed
	DescriptorAt      string // the relay that accepted the descriptor
	Handle            string
	Contact           string   // the card's contact mode: "open" or "closed"
	Unhandled         int      // received messages not marked as handled
	OutboxPending     int      // queued or relayed messages with no outcome yet
	Held              int      // messages awaiting approval
	Requests          int      // contact requests awaiting a decision
	Quarantined       int      // withheld messages plus quarantined packets
	Withdrawn         bool     // the owner has unregistered the identity
	UnconfirmedBlocks int      // blocks and unblocks that the relay has not confirmed
	Untold            int      // contacts that have not been told of a move to another relay
	KnownAt           string   // with Config.TemporaryRelay, the other relay at which contacts know the identity
	Undrained         []string // former relays that may hold packets, but whose last fetch failed
	// Relays describes each relay, the home relay first. With several, the fields above
	// count the identity as reachable if one relay works.
	Relays []RelayStatus
	// Findings has the result of every check, including those that passed.
	Findings []Finding
	// Warnings has the text of each finding that [Finding.Warns]. The wording may change.
	Warnings []string
}

// Status reads the store and asks each relay, unless o.Offline is set. It is not an error
// if a relay is unreachable or misses ctx's deadline; Answered is then false. If the
// identity cannot sign, Status only checks whether its keys were replaced.
func (e *Endpoint) Status(ctx context.Context, o StatusOptions) (Status, error) {
	now, err := e.now()
	if err != nil {
		return Status{}, err
	}
	state := e.config.Identity.State()
	s := Status{ACEID: e.ACEID(), KELSeq: state.Seq(), Relay: e.config.Relay, Handle: e.presence.Handle(), Contact: e.config.Card.Contact}
	if d := state.Delegated(); d != nil {
		s.UsableUntil = d.NotAfter
	}
	if err := e.store.View(ctx, func(tx *store.Tx) error { return s.count(tx, now) }); err != nil {
		return s, err
	}
	report, err := diagnosis.Examine(ctx, e.diagnosed(), diagnosis.Options(o), now)
	if err != nil {
		return s, err
	}
	s.fill(report)
	return s, nil
}

// diagnosed returns the parts of the endpoint that a diagnosis reads.
func (e *Endpoint) diagnosed() diagnosis.Endpoint {
	return diagnosis.Endpoint{
		Identity: e.config.Identity, Store: e.store, Presence: e.presence, Node: e.node, Client: e.client,
		Profiles: e.profiles, Features: e.features, Relay: e.config.Relay, MeshOnly: e.meshOnly(),
		RelayKeys:      e.config.Network.RelayKeys,
		ListNeighbours: e.config.Mesh.Neighbours,
	}
}

func (s *Status) fill(r diagnosis.Report) {
	s.Reachable, s.Withdrawn, s.UnconfirmedBlocks = r.Reachable(), r.Withdrawn, r.UnconfirmedBlocks
	s.Answered, s.Registered, s.Unclear = r.Answer.Answered, r.Answer.Registered, r.Answer.Unclear
	s.ClockRefused, s.KeysReplaced = r.Answer.ClockRefused, r.Answer.KeysReplaced
	s.DescriptorAt, s.DescriptorExpires, s.DescriptorStale = r.Descriptor.Relay, r.Descriptor.ExpiresAt, r.Descriptor.Stale
	s.KnownAt, s.Undrained, s.Untold = r.Move.KnownAt, r.Move.Undrained, r.Move.Untold
	for _, relay := range r.Relays {
		s.Relays = append(s.Relays, publicRelayStatus(relay))
	}
	s.Findings = publicFindings(r.Findings)
	for _, f := range s.Findings {
		if f.Warns() {
			s.Warnings = append(s.Warnings, f.Text("ace"))
		}
	}
}

// count fills in the lengths of the queues.
func (s *Status) count(tx *store.Tx, now int64) error {
	unhandled, err := tx.CountUnhandled()
	if err != nil {
		return err
	}
	s.Unhandled = int(unhandled)
	if s.OutboxPending, _, err = tx.CountOutgoing(now); err != nil {
		return err
	}
	held, err := tx.OutboxHeld(math.MaxInt64)
	if err != nil {
		return err
	}
	for _, e := range held {
		if follows, err := tx.FollowsHeldCopy(e.MessageID); err != nil {
			return err
		} else if !follows && now < e.HeldUntil {
			s.Held++
		}
	}
	requests, err := tx.RequestHeads(now - wire.ContactRequestTTLSeconds)
	if err != nil {
		return err
	}
	s.Requests = len(requests)
	s.Quarantined, err = tx.CountQuarantined()
	return err
}

// PublishedElsewhere reports whether the descriptor was last published at a relay that
// is not one of the identity's.
func (s Status) PublishedElsewhere() bool {
	return s.Relay != "" && s.DescriptorAt != "" && !slices.ContainsFunc(s.Relays, func(r RelayStatus) bool { return r.URL == s.DescriptorAt })
}
