package doctorcmd

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
)

// keysReplaced reports whether the relay has newer keys for the identity. Without a
// valid signing key, only the relay's public log can show that.
func (c *checkup) keysReplaced(ctx context.Context) bool {
	if c.log.Usable(c.now) {
		return c.session.Endpoint().KeysReplaced(ctx)
	}
	_, err := c.session.Endpoint().CompareLog(ctx)
	return errors.Is(err, fault.KELConflict)
}

// reportReplacedKeys adds the finding, and withdraws the earlier fixes that sign with
// the replaced keys.
func (c *checkup) reportReplacedKeys() {
	for _, f := range c.found {
		if needsCurrentKeys(f.Code) && (f.Fix != nil || f.Advice != nil) {
			f.Fix = nil
			f.advise("resolve the registration problem first; this copy's keys were replaced")
		}
	}
	c.add(severityProblem, "registration", "The keys of this identity were replaced on another machine, so the relay refuses this copy.").
		advise("if that was you, use that machine; if not, run: %s", c.ace("identity recover --next-root FILE"))
}

// needsCurrentKeys reports whether the fix for a finding signs with the identity's keys.
func needsCurrentKeys(code string) bool {
	switch code {
	case "restored", "signing_key", "kel_budget", "descriptor", "withdrawn", "blocks", "move", "former_relay",
		"permit_issued", "permit_held", "outbox_overdue", "outbox_postponed":
		return true
	}
	return false
}
