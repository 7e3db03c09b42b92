package doctorcmd

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/internal/view"
)

// permitEndsSoon is how long before its end a permit is told of, in seconds:
// receipts have renewed one in use long before (05#delivery-permits).
const permitEndsSoon = 7 * 86400

// examinePermits looks at the permits between the identity and the peers that it
// has admitted.
func (c *checkup) examinePermits(ctx context.Context) {
	if c.session == nil {
		return
	}
	contacts, err := c.session.Endpoint().Contacts(ctx)
	if err != nil {
		c.failed(severityProblem, "permit", err)
		return
	}
	admitted := map[string]bool{}
	for _, contact := range contacts {
		if contact.State == string(admission.Admitted) {
			admitted[contact.ACEID] = true
		}
	}
	permits, err := c.session.Endpoint().Permits(ctx)
	if err != nil {
		c.failed(severityProblem, "permit", err)
		return
	}
	before := len(c.found)
	permitted := map[string]bool{} // by whom
	for _, p := range permits {
		if p.Held && p.Valid {
			permitted[p.ACEID] = true
		}
	}
	for _, p := range permits {
		if admitted[p.ACEID] {
			c.examinePermit(p, permitted[p.ACEID])
		}
	}
	if len(c.found) == before {
		c.ok("permits", "The permits between you and %s are valid for more than a week.", view.Count(len(admitted), "peer"))
	}
}

// examinePermit tells of a permit that is not valid, or not for long. A peer that has
// given none may take no request, and gets one by hand.
func (c *checkup) examinePermit(p core.Permit, permitted bool) {
	code, whose, may := "permit_issued", "The permit that %s holds of you", "it cannot write to you"
	if p.Held {
		code, whose, may = "permit_held", "The permit that you hold of %s", "you cannot write to it"
	}
	peer := p.Name
	if peer == "" {
		peer = p.ACEID
	}
	left := p.ExpiresAt - c.now
	var f *finding
	switch {
	case left <= 0:
		f = c.add(severityWarning, code, whose+" ended %s: %s.", peer, ago(-left), may)
	case !p.Valid && view.DatedAhead(p.IssuedAt, c.now):
		f = c.add(severityWarning, code, whose+" is dated ahead of the clock of this machine, and does not count here yet.", peer)
		f.Advice = view.OrNull("set the clock")
		return
	case !p.Valid:
		f = c.add(severityWarning, code, whose+" is void, since its issuer has another signing key: %s.", peer, may)
	case left < permitEndsSoon:
		f = c.add(severityNotice, code, whose+" ends %s.", peer, inSeconds(left))
	default:
		return
	}
	f.command(c.ace("permit renew %s", p.ACEID))
	switch {
	case p.Held:
		f.Advice = view.OrNull("the answer to that brings it: ace pull")
	case !permitted:
		f.Advice = view.OrNull("if it refuses requests, of which it has permitted you none, invite it anew: " + c.ace("contact invite %s -o FILE", p.ACEID))
	}
}
