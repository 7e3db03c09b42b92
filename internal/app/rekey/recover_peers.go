package rekey

import (
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/view"
)

const (
	// maxExtraKeys limits the room in the log that a thief can make a recovery use.
	maxExtraKeys = 8
	// strangerReserve is how many events the extra keys leave free below the limit for strangers.
	strangerReserve = 8
)

// extraKeys returns how many unused delegations give a recovery's signing key a greater seq
// than the last dropped event, or 0 if that would take too much room. Other clients and earlier
// releases refresh a pin only for a greater seq (06#receive-pipeline step 3).
func extraKeys(epochStart, lastDropped int64) int {
	plainSeq := epochStart + 2 // after the rot
	wantedSeq := lastDropped + 1
	extra := wantedSeq - plainSeq

	leavesRoom := wantedSeq < wire.MaxStrangerKELEvents-strangerReserve
	if extra < 0 || extra > maxExtraKeys || !leavesRoom {
		return 0
	}
	return int(extra)
}

// UntoldPeer is a contact for which no relay has accepted the notice of a recovery.
type UntoldPeer struct {
	ACEID string  `json:"ace_id"`
	Name  *string `json:"name"`
}

// tellContacts sends every contact the notice of a recovery, which is a contact request with
// the new log. Unlike a routine change it leaves nobody to the next upkeep, because a contact
// accepts the stolen keys until then. It returns the number of failures.
func (c *Change) tellContacts(ctx context.Context, s *app.Session) (failed int, err error) {
	telling, cancel := c.app.Deadline(ctx)
	defer cancel()
	failed, err = s.Endpoint().RefreshPermits(telling)
	if err != nil || failed == 0 {
		return failed, err
	}

	// The descriptor carries the permits that no packet can. Upkeep retries a failure.
	_, _ = s.Publish(ctx, core.PublishOptions{Unasked: true})
	return failed, nil
}

// untoldPeers returns the contacts that have been sent nothing under the current signing key.
func untoldPeers(ctx context.Context, s *app.Session) ([]UntoldPeer, error) {
	contacts, err := s.Endpoint().Contacts(ctx)
	if err != nil {
		return nil, err
	}

	delegation := s.Keys().Identity.State().LastHash()
	var untold []UntoldPeer
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error {
		for _, contact := range contacts {
			due, err := tx.ContactDueAPermit(contact.ACEID, delegation)
			if err != nil {
				return err
			}
			if due || contact.State == string(admission.Pending) {
				untold = append(untold, UntoldPeer{contact.ACEID, view.OrNull(contact.Name)})
			}
		}
		return nil
	})
	return untold, err
}

// recoverySteps says who may still accept the old keys, and what ends that. The steps use
// files, because a thief may have moved the identity and both sides may be closed.
func (c *Change) recoverySteps(untold []UntoldPeer) []string {
	who := "peers that this machine does not know"
	switch {
	case c.newFolder:
		who = "this machine knows none of your contacts, so all of them"
	case len(untold) > 0:
		who = "the contacts that were not told, and peers that this machine does not know,"
	}

	older := "if the old keys were renewed at another relay"
	if c.Plan.droppedKey() >= c.Plan.lastSeq() {
		older = fmt.Sprintf("if it knows a dropped key from key change %d or later", c.Plan.lastSeq())
	}

	return []string{
		fmt.Sprintf("%s may still accept the old keys. So may a contact with an earlier release or another client, %s. "+
			"Ask them to run ace lookup --from FILE within a week, with the file from: %s",
			who, older, c.ace("identity export --public --descriptor -o FILE")),
		"if one of them cannot write to you afterwards, ask it to run ace contact import FILE --connect, with the file from: " +
			c.ace("contact invite PEER -o FILE"),
	}
}

// recoveryEvents returns the types of the events that a recovery appends.
func recoveryEvents(extraKeys int) []string {
	types := []string{kel.Rotation, kel.Delegation}
	for range extraKeys {
		types = append(types, kel.Delegation)
	}
	return types
}
