package rekey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
)

// Outcome is the result of a saved key change.
type Outcome struct {
	Published *core.Published // nil if nothing was published
	NextSteps []string
	Untold    []UntoldPeer // set by a recovery

	withoutPermit int // contacts that have not been sent a new permit
}

// Finish records a saved change in the audit log and publishes it. It then sends new
// permits to the contacts. The change stays in force if publishing fails, and the outcome
// is valid then too.
func (c *Change) Finish(ctx context.Context) (o Outcome, err error) {
	notes := []core.Note{{Event: c.event, KELSeq: c.Plan.lastSeq()}}
	if n := c.Plan.PermitsVoided; n != nil && *n > 0 {
		notes = append(notes, core.Note{Event: audit.PermitVoided, Count: int64(*n)})
	}
	c.app.Note(c.Identity, notes...)
	c.app.EndUnlock(c.Plan.ACEID)
	failpoint.Here(failpoint.ChangeMade)

	o.withoutPermit = c.Plan.Refreshes
	if !c.options.Offline || c.isRecovery() {
		err = c.announce(ctx, &o)
	}

	o.NextSteps = c.nextSteps(o)
	if c.options.Offline || err != nil {
		o.NextSteps = slices.Insert(o.NextSteps, 0, "publish the new key, or the relay will refuse this identity: "+c.ace("publish"))
	}
	return o, apperr.DefaultHint(err, "the new keys are saved; to publish them: %s", c.ace("publish"))
}

func (c *Change) isRecovery() bool { return c.event == audit.KeyRecovered }

// announce publishes the new key, sends the new permits and records the results in o.
func (c *Change) announce(ctx context.Context, o *Outcome) error {
	s, err := c.app.OpenSession(ctx, c.Identity, c.Passphrase)
	if err != nil {
		return err
	}
	defer s.Close()

	published, publishErr := c.publishKey(ctx, s)
	if published != nil {
		o.Published = published
		if left, err := c.sendPermits(ctx, s); err == nil { // the next upkeep reports a failure
			o.withoutPermit = left
		}
	}

	if c.isRecovery() {
		o.Untold, err = untoldPeers(context.WithoutCancel(ctx), s)
	}
	return cmp.Or(publishErr, err)
}

func (c *Change) sendPermits(ctx context.Context, s *app.Session) (left int, err error) {
	if c.isRecovery() {
		return c.tellContacts(ctx, s)
	}
	return s.RefreshPermits(ctx)
}

func (c *Change) publishKey(ctx context.Context, s *app.Session) (*core.Published, error) {
	if c.options.Offline || s.Relay() == "" {
		return nil, nil
	}
	c.publish.Unasked = true
	published, err := s.Publish(ctx, c.publish)
	if errors.Is(err, core.ErrWithdrawn) {
		c.app.Warn("%s is unregistered, so the new key is not published; to publish it: %s", c.Identity.Name, c.ace("publish"))
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &published, nil
}

// nextSteps lists what peers need after the key change.
func (c *Change) nextSteps(o Outcome) []string {
	all := []string{}
	if o.withoutPermit > 0 {
		all = append(all, fmt.Sprintf("issue new permits to %s (ace send, pull or listen does this too): %s", view.Count(o.withoutPermit, "contact"), c.ace("maintain")))
	}
	if c.isRecovery() {
		all = append(all, c.recoverySteps(o.Untold)...)
	}
	return all
}
