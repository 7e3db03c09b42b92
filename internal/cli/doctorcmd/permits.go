package doctorcmd

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/internal/view"
)

// permitEndsSoon is how many seconds before its expiry a permit is reported. Receipts
// renew a permit in use much earlier (05#delivery-permits).
const permitEndsSoon = 7 * 86400

// examinePermits checks the permits between the identity and its contacts.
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
	permitted := map[string]bool{} // peers from which we hold a valid permit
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
		c.ok("permits", "No permit expires within a week (%s).", view.Count(len(admitted), "contact"))
	}
}

// examinePermit reports a permit that is invalid or expires soon. permitted is false if
// we hold no permit from the peer, which may then need an invitation.
func (c *checkup) examinePermit(p core.Permit, permitted bool) {
	code, whose, may := "permit_issued", "Your permit for %s", "that peer cannot write to you"
	if p.Held {
		code, whose, may = "permit_held", "The permit from %s", "you cannot write to that peer"
	}
	peer := p.Name
	if peer == "" {
		peer = p.ACEID
	}
	left := p.ExpiresAt - c.now
	var f *finding
	switch {
	case left <= 0:
		f = c.add(severityWarning, code, whose+" expired %s, so %s.", peer, ago(-left), may)
	case !p.Valid && view.DatedAhead(p.IssuedAt, c.now):
		f = c.add(severityWarning, code, whose+" is not valid yet, because it is dated ahead of the clock of this machine.", peer)
		f.Advice = view.OrNull("set the clock")
		return
	case !p.Valid:
		f = c.add(severityWarning, code, whose+" was signed with a replaced key, so %s.", peer, may)
	case left < permitEndsSoon:
		f = c.add(severityNotice, code, whose+" expires %s.", peer, inSeconds(left))
	default:
		return
	}
	f.command(c.ace("permit renew %s", p.ACEID))
	switch {
	case p.Held:
		f.Advice = view.OrNull("then fetch the peer's new permit: " + c.ace("pull"))
	case !permitted:
		f.Advice = view.OrNull("if the peer is closed to strangers, invite it again: " + c.ace("contact invite %s -o FILE", p.ACEID))
	}
}
