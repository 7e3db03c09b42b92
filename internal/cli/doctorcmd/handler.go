package doctorcmd

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// examineHandler reports messages that the handler of ace listen --exec cannot process.
func (c *checkup) examineHandler(ctx context.Context) {
	if c.condition == nil {
		return
	}
	if n := c.condition.GivenUp; n > 0 {
		f := c.add(severityProblem, "handler_given_up", "The handler failed too often and no longer gets %s.", messageCount(n))
		c.adviseUnack(ctx, f, func(h core.Handling) bool { return h.GivenUp && !h.IsSkipped() })
	}
	if n := c.condition.Skipped; n > 0 {
		f := c.add(severityWarning, "handler_skipped", "The listener has kept %s from the handler, because of a deadline or --max-age.", messageCount(n))
		f.advise("ace inbox list --unhandled shows each message, ace ack MESSAGE_ID dismisses it, and ace unack MESSAGE_ID passes it to the handler unless it has expired")
		c.fixMessages(ctx, f, "ack", core.Handling.IsSkipped)
	}
	if n := c.condition.Failing; n > 0 {
		f := c.add(severityWarning, "handler_failing", "The handler has failed at least %d times on %s. Later messages from the same sender are waiting.", store.ManyFailures, messageCount(n))
		c.adviseUnack(ctx, f, func(h core.Handling) bool { return !h.GivenUp && h.Failures >= store.ManyFailures })
	}
	if n := c.condition.CutOff; n > 0 {
		f := c.add(severityWarning, "handler_cut_off", "The listener stopped at least %d times while the handler ran on %s, so the handler may be crashing it. Later messages from the same sender are waiting.", store.ManyCutOffs, messageCount(n))
		f.advise("find out why the listener stops, for example lack of memory; ace inbox list --unhandled shows the attempts, ace ack MESSAGE_ID skips a message, and ace unack MESSAGE_ID retries it later")
		c.fixMessages(ctx, f, "ack", oftenCutOff)
	}
}

// oftenCutOff reports whether a message is one that [store.Condition] counts as CutOff.
func oftenCutOff(h core.Handling) bool {
	n := h.Attempts - h.Failures
	if h.Running {
		n-- // the last attempt may still be running
	}
	return !h.GivenUp && n >= store.ManyCutOffs
}

// maxFixMessages limits the number of message IDs in a fix command.
const maxFixMessages = 20

// adviseUnack explains how to pass messages to the handler again.
func (c *checkup) adviseUnack(ctx context.Context, f *finding, meant func(core.Handling) bool) {
	f.advise("fix the handler first; ace inbox list --unhandled shows each failure, ace unack MESSAGE_ID retries a message, and ace ack MESSAGE_ID skips it")
	c.fixMessages(ctx, f, "unack", meant)
}

// fixMessages adds a fix command that names the affected messages. It needs the keys.
func (c *checkup) fixMessages(ctx context.Context, f *finding, verb string, meant func(core.Handling) bool) {
	if c.session == nil {
		return
	}
	all, _ := c.session.Endpoint().Handlings(ctx) // the advice holds without them
	var ids []string
	for _, h := range all {
		if meant(h) && len(ids) < maxFixMessages {
			ids = append(ids, view.ShellQuote(h.MessageID))
		}
	}
	if len(ids) > 0 {
		f.Fix = view.OrNull(c.ace("%s %s", verb, strings.Join(ids, " ")))
	}
}
