package doctorcmd

import (
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
)

func inSeconds(seconds int64) string { return view.Relative(max(5, seconds)) }

// examineServed compares what the relay serves with what would be published now.
func (c *checkup) examineServed(ctx context.Context) {
	wanted, err := c.session.DraftToPublish(ctx)
	if err != nil {
		c.failed(severityProblem, "card", err)
		return
	}
	served, expires, err := c.session.Endpoint().Served(ctx)
	if err != nil {
		c.failed(severityProblem, "served", err)
		return
	}
	if expires == 0 {
		c.add(severityProblem, "served", "The relay has no entry for this identity, so peers cannot look it up.").command(c.ace("publish --force"))
		return
	}
	changes, err := view.CompareDrafts(served, wanted)
	if err != nil {
		c.failed(severityProblem, "card", err)
		return
	}
	if len(changes) == 0 {
		c.ok("served", "Your keys and card at the relay are up to date. Without a renewal, the keys expire %s.", inSeconds(expires-c.now))
		return
	}
	names := ""
	for _, change := range changes {
		names += " " + change.Member
	}
	c.add(severityWarning, "card", "These published values differ from your settings:%s.", names).command(c.ace("publish"))
}

// examineHandle checks that the handle resolves to this identity (04#card-record).
func (c *checkup) examineHandle(ctx context.Context) {
	address := config.HandleAddress(c.id.Settings.Handle, c.session.Relay())
	if address == "" {
		return
	}
	id, err := c.session.Endpoint().Resolve(ctx, address)
	switch {
	case err != nil:
		c.failed(severityProblem, "handle", fmt.Errorf("%s: %w", address, err)).command(c.ace("publish --force"))
	case id != c.log.ACEID():
		c.add(severityProblem, "handle", "%s belongs to another identity, %s.", address, id).
			advise("choose another: %s", c.ace("card set --handle NAME"))
	default:
		c.ok("handle", "%s resolves to this identity.", address)
	}
}
