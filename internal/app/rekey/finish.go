package rekey

import (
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
	withoutPermit := c.Plan.Refreshes
	if !c.options.Offline {
		o.Published, withoutPermit, err = c.announce(ctx)
	}
	o.NextSteps = c.nextSteps(withoutPermit)
	if c.options.Offline || err != nil {
		o.NextSteps = slices.Insert(o.NextSteps, 0, "publish the new key, or the relay will refuse this identity: "+c.ace("publish"))
	}
	return o, apperr.DefaultHint(err, "the new keys are saved; to publish them: %s", c.ace("publish"))
}

// announce publishes the new key and sends the new permits. It returns how many contacts
// have not been sent one.
func (c *Change) announce(ctx context.Context) (p *core.Published, withoutPermit int, err error) {
	s, err := c.app.OpenSession(ctx, c.Identity, c.Passphrase)
	if err != nil {
		return nil, c.Plan.Refreshes, err
	}
	defer s.Close()
	if p, err = c.publishKey(ctx, s); p == nil {
		return nil, c.Plan.Refreshes, err
	}
	if withoutPermit, err = s.RefreshPermits(ctx); err != nil {
		withoutPermit = c.Plan.Refreshes // the next upkeep reports the failure
	}
	return p, withoutPermit, nil
}

func (c *Change) publishKey(ctx context.Context, s *app.Session) (*core.Published, error) {
	if s.Relay() == "" {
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
func (c *Change) nextSteps(withoutPermit int) []string {
	all := []string{}
	if last := c.Plan.lastSeq(); c.Plan.droppedKey() >= last {
		again := "permit renew PEER"
		if c.newFolder {
			again = "connect PEER" // there are no contacts yet
		}
		// A receiver refreshes its pin only for a greater seq
		// (06#receive-pipeline step 3).
		all = append(all, fmt.Sprintf("a peer that knows a dropped key, from key change %d or later, ignores you for up to a week, or until it runs ace lookup; after that, give it a permit: %s", last, c.ace(again)))
	}
	if withoutPermit > 0 {
		all = append(all, fmt.Sprintf("issue new permits to %s (ace send, pull or listen does this too): %s", view.Count(withoutPermit, "contact"), c.ace("maintain")))
	}
	return all
}
