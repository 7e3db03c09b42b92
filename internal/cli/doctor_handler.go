package cli

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
)

// examineHandler looks at the messages that the command of ace listen --exec fails at.
func (c *checkup) examineHandler(ctx context.Context) {
	if c.condition == nil {
		return
	}
	if n := c.condition.GivenUp; n > 0 {
		f := c.add(severityProblem, "handler_given_up", "The handler has given up %s.", areMessages(n))
		c.adviseUnack(ctx, f, func(h core.Handling) bool { return h.GivenUp })
	}
	if n := c.condition.Failing; n > 0 {
		f := c.add(severityWarning, "handler_failing", "The handler has failed %d times or more at %s: later ones of the same sender wait.", store.ManyFailures, areMessages(n))
		c.adviseUnack(ctx, f, func(h core.Handling) bool { return !h.GivenUp && h.Failures >= store.ManyFailures })
	}
}

// unackMost is how many messages the command of a finding names.
const unackMost = 20

// adviseUnack says how messages come before the handler again. They are named where
// the keys are open.
func (c *checkup) adviseUnack(ctx context.Context, f *finding, meant func(core.Handling) bool) {
	f.advise("mend the handler first: ace inbox list --unhandled shows each failure; ace unack MESSAGE_ID then begins anew, and ace ack MESSAGE_ID ends the attempts")
	if c.session == nil {
		return
	}
	all, _ := c.session.Handlings(ctx) // the advice holds without them
	var ids []string
	for _, h := range all {
		if meant(h) && len(ids) < unackMost {
			ids = append(ids, shellQuote(h.MessageID))
		}
	}
	if len(ids) > 0 {
		f.Fix = orNull(c.ace("unack %s", strings.Join(ids, " ")))
	}
}
