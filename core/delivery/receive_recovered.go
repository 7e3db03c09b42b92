package delivery

import (
	"context"
	"errors"
	"sync"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// This file departs from 06#receive-pipeline step 4, which drops a packet that fails against the
// pin without opening it. The notice of a recovery is such a packet whenever the dropped log is
// as long as the new one, and the receiver would go on accepting the stolen key.

// followRecovery pins the log that a packet carries, if that log replaces the pinned root and
// verifies the packet. It decides nothing about the packet. It precedes step 3, because a thief
// can stall that step's lookup or use up its rate limit.
func (in *incoming) followRecovery(ctx context.Context) error {
	pin := in.sender.Pin
	if pin == nil {
		return nil
	}
	if in.verifySignature(pin) == nil {
		in.ahead.pin = pin // step 4 need not verify it again
		in.ahead.now = in.now
		return nil
	}
	if in.checkWindow() != nil {
		return nil
	}

	source, err := in.carriedSource(ctx)
	if err != nil {
		return err
	}
	log := in.n.peers.LogWithNewRoot(pin, source, in.now)
	if log == nil || in.verifySignature(log) != nil {
		in.failedPin = true
		return nil
	}

	err = in.update(ctx, func(tx *store.Tx) error {
		in.cache.forget(in.packet.From)
		return in.n.peers.AdoptNewRoot(tx, log, source, in.now)
	})
	if err != nil {
		return err
	}
	in.jobs.noteRepinned(in.packet.From)
	return in.loadSender(ctx)
}

// carriedSource returns the unverified PublishedAgent in a contact packet or a retried message.
// It returns null for any other packet.
func (in *incoming) carriedSource(ctx context.Context) (wire.Value, error) {
	trial := *in // the later steps must not see unauthenticated content
	err := trial.open(ctx)
	if _, refused := errors.AsType[*stop](err); refused {
		return wire.Value{}, nil
	}
	if err != nil {
		return wire.Value{}, err
	}

	content, malformed := packet.ParseContent(trial.plaintext)
	switch {
	case malformed != nil:
	case content.Type == profile.ContactType:
		source, _ := content.Body.Get("source")
		return source, nil
	case content.Admission != nil:
		return content.Admission.Source, nil
	}
	return wire.Value{}, nil
}

// searchForRecovery asks every known relay for the sender's log after a packet has failed against
// the pin. Anyone with a permit can forge such a packet, so the search is rate-limited and the
// reader does not wait for it. The caller must not be inside a transaction.
func (in *incoming) searchForRecovery(ctx context.Context) {
	if !in.failedPin || in.result.Outcome != Dropped {
		return
	}

	directory := in.n.peers
	jobs := in.jobs
	from := in.packet.From
	now := in.now

	if !directory.ClaimSearch(from, now) {
		return
	}
	relays, err := directory.SearchRelays(ctx, from, now)
	if err != nil {
		return // the next packet reports a failing store
	}
	if in.candidate && len(relays) == 1 {
		return // step 3 has just asked that relay
	}

	for _, relay := range relays {
		search := jobs.submit(ctx, "search "+from+" "+relay, func(ctx context.Context) error {
			if directory.SearchAt(ctx, relay, from, now) != kel.Unchanged {
				jobs.noteRepinned(from)
			}
			return nil
		})
		if in.n.sequential {
			_ = jobs.await(ctx, search) // requests must not overlap
		}
	}
}

// SearchOtherRelays asks the known relays of a pinned peer for a newer log, except the one at
// which [Node.Lookup] begins. It returns what happened to the pin. Code: storage_failed.
func (n *Node) SearchOtherRelays(ctx context.Context, id string, now int64) (kel.Outcome, error) {
	relays, err := n.peers.SearchRelays(ctx, id, now)
	if err != nil || len(relays) == 0 {
		return kel.Unchanged, err
	}

	others := relays[1:]
	outcomes := make([]kel.Outcome, len(others))
	var searches sync.WaitGroup
	for i, relay := range others {
		searches.Go(func() { outcomes[i] = n.peers.SearchAt(ctx, relay, id, now) })
	}
	searches.Wait()

	result := kel.Unchanged
	for _, outcome := range outcomes {
		if result == kel.Unchanged || outcome == kel.Recovered {
			result = outcome
		}
	}
	return result, nil
}
