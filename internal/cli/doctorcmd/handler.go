package doctorcmd

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/view"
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
	if n := c.condition.CutOff; n > 0 {
		f := c.add(severityWarning, "handler_cut_off", "The handler was cut off %d times or more at %s: it may be what ends the listener, and later ones of the same sender wait.", store.ManyCutOffs, areMessages(n))
		f.advise("see what ends the listener, as a lack of memory: ace inbox list --unhandled shows the attempts; ace ack MESSAGE_ID takes a message from the handler, and ace unack MESSAGE_ID gives it back once that is mended")
		c.fixMessages(ctx, f, "ack", oftenCutOff)
	}
}

// oftenCutOff reports whether a message is one that [store.Condition] counts as CutOff.
func oftenCutOff(h core.Handling) bool {
	n := h.Attempts - h.Failures
	if h.Running {
		n-- // it may be under way
	}
	return !h.GivenUp && n >= store.ManyCutOffs
}

// fixMessagesMost is how many messages the command of a finding names.
const fixMessagesMost = 20

// adviseUnack says how messages come before the handler again.
func (c *checkup) adviseUnack(ctx context.Context, f *finding, meant func(core.Handling) bool) {
	f.advise("mend the handler first: ace inbox list --unhandled shows each failure; ace unack MESSAGE_ID then begins anew, and ace ack MESSAGE_ID ends the attempts")
	c.fixMessages(ctx, f, "unack", meant)
}

// fixMessages gives a finding the command that names its messages, where the keys are open.
func (c *checkup) fixMessages(ctx context.Context, f *finding, verb string, meant func(core.Handling) bool) {
	if c.session == nil {
		return
	}
	all, _ := c.session.Endpoint().Handlings(ctx) // the advice holds without them
	var ids []string
	for _, h := range all {
		if meant(h) && len(ids) < fixMessagesMost {
			ids = append(ids, view.ShellQuote(h.MessageID))
		}
	}
	if len(ids) > 0 {
		f.Fix = view.OrNull(c.ace("%s %s", verb, strings.Join(ids, " ")))
	}
}
