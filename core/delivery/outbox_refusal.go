package delivery

import (
	"context"
	"errors"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// refusalLookupTimeout limits a lookup that only explains a refusal.
const refusalLookupTimeout = 10 * time.Second

// noteFailures finds out what the codes of the relays' failures do not say. A relay answers
// not_permitted for an unknown recipient, a void permit and a block alike (07#send). A lookup
// separates them, but only if it follows at once: a peer who has published since would seem to
// have blocked this identity.
func (n *Node) noteFailures(ctx context.Context, attempts []*attempt) {
	type way struct{ relay, peer string }
	lookedUp := map[way]access.Note{}

	for _, a := range attempts {
		if len(a.Failures) == 0 {
			continue
		}

		a.notes = map[string]access.Note{}
		for _, f := range a.Failures {
			a.notes[f.Relay] = noteOf(f.Err)
			if a.notes[f.Relay] == "" && errors.Is(f.Err, fault.NotPermitted) {
				key := way{f.Relay, a.peer.ID}
				if _, done := lookedUp[key]; !done {
					lookedUp[key] = n.lookUpRefused(ctx, f.Relay, a.peer, a.now)
				}
				a.notes[f.Relay] = lookedUp[key]
			}
		}
	}
}

// noteOf returns what a relay's response says beyond its codes, or "".
func noteOf(failure error) access.Note {
	switch {
	case errors.Is(failure, relayerr.ErrFull):
		return access.StoreFull
	case errors.Is(failure, relayerr.ErrBanned):
		return access.Banned
	}
	return ""
}

// lookUpRefused asks a relay for the peer whose packet it has refused. It returns "" if the answer
// says nothing about the cause. It pins nothing, because new keys would void the held permit, and
// the outbox would then refuse the next messages while the new permit is on its way.
func (n *Node) lookUpRefused(ctx context.Context, relay string, p peers.Peer, now int64) access.Note {
	ctx, cancel := progress.WithTimeout(ctx, refusalLookupTimeout)
	defer cancel()

	published, err := n.net.Lookup(ctx, relay, p.ID)
	if errors.Is(err, fault.UnknownPeer) {
		return access.PeerMissing
	}
	if err != nil {
		return ""
	}

	served, err := n.peers.VerifySource(p.ID, published, nil, now)
	if err != nil {
		return ""
	}
	outcome, newest, err := kel.Reconcile(p.Pin, served.State())
	if err != nil {
		return ""
	}

	switch {
	case outcome != kel.Unchanged:
		return access.NewKeys
	case served.KELEnd() != newest.LastHash():
		return access.PeerMissing
	}
	return access.PeerServed
}
