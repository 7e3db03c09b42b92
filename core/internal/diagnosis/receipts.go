package diagnosis

import (
	"cmp"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// checkReceipts reports the contacts whose relays have refused the last receipt.
func (x *exam) checkReceipts(tx *store.Tx) error {
	refusals, err := tx.Observations().RefusedReceipts(x.now, maxFailingPeers)
	if err != nil {
		return err
	}

	for _, refused := range refusals {
		decision, err := x.Node.Access(tx, refused.Peer, access.Attempt, x.now)
		if err != nil {
			return err
		}
		if decision.State != admission.Admitted || !decision.Passes { // the checks of keys and permits report that
			continue
		}

		name, err := tx.Name(refused.Peer)
		if err != nil {
			return err
		}
		name = cmp.Or(name, refused.Peer)

		observed := access.Observed{Receipt: true}
		for _, f := range refused.Failures {
			observed.Failures = append(observed.Failures, observedFailure(f))
		}
		cause := decision.Explain(observed, name, x.Identity.ACEID())

		x.add(Notice, "receipt_refused", "your last receipt to %s was refused, so that peer may not know that its message has arrived", name).
			about(refused.Peer).follow(cause.Advice).affectsReceive(Reason{Code: ReceiptRefused})
	}
	return nil
}
