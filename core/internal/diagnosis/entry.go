package diagnosis

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// This file checks what the identity's relays serve to its peers.

// lookUpOwnEntry fetches the identity's descriptor as a peer would, and records the result. A
// suspended identity can still fetch its queue, so only this lookup shows a suspension.
func (x *exam) lookUpOwnEntry(ctx context.Context) error {
	served, err := x.Presence.FindOtherInstallation(ctx, x.now)
	if err != nil {
		return err
	}

	missingAt := int64(0)
	switch {
	case served.Nowhere && x.isPublished():
		missingAt = x.now
	case !served.Somewhere || !x.entryMissing:
		return nil
	}

	x.entryMissing = missingAt != 0
	return x.Store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		return tx.Observations().SetEntryMissingAt(missingAt)
	})
}

func (x *exam) checkOwnEntry(*store.Tx) error {
	if !x.entryMissing || x.Withdrawn {
		return nil
	}

	cause := access.HiddenCause(x.Identity.ACEID())
	x.add(Problem, "entry_missing", "%s", cause.Summary).follow(advice.New("", cause.Steps...)).hidesIdentity()
	return nil
}

// checkHandle reports a handle that the home relay has refused to bind (04#card-record).
func (x *exam) checkHandle(tx *store.Tx) error {
	refusal, err := tx.Observations().HandleRefusal()
	if err != nil {
		return err
	}
	if refusal.Handle == "" || refusal.Handle != x.Presence.Handle() || x.Withdrawn {
		return nil
	}

	f := x.add(Warning, "handle", "the relay refused your card, so nobody can find you by the handle %s", refusal.Handle)
	switch {
	case refusal.Taken:
		f.advise("it is reserved or belongs to another identity; choose another", "publish --handle NAME")
	case refusal.RetryAt > x.now:
		f.advise("the relay has reached a limit, such as that of new handles from your network; try again "+x.when(refusal.RetryAt), "publish")
	default:
		f.run("publish")
	}
	return nil
}
