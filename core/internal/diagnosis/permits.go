package diagnosis

import (
	"cmp"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// permitNoticeSeconds is how long before its expiry a permit is reported. Receipts renew a
// permit in use much earlier (05#delivery-permits).
const permitNoticeSeconds = 7 * 86400

// checkPermits checks the permits between the identity and its contacts.
func (x *exam) checkPermits(tx *store.Tx) error {
	if !x.options.Contacts {
		return nil
	}
	contacts, err := tx.Contacts(x.now)
	if err != nil {
		return err
	}
	admitted := map[string]bool{}
	for _, c := range contacts {
		if c.State == string(admission.Admitted) {
			admitted[c.Peer] = true
		}
	}
	before := len(x.Findings)
	for _, p := range x.permits {
		if !admitted[p.Peer] || p.Valid && p.ExpiresAt-x.now >= permitNoticeSeconds {
			continue
		}
		name, err := tx.Name(p.Peer)
		if err != nil {
			return err
		}
		if err := x.reportPermit(tx, p, cmp.Or(name, p.Peer)); err != nil {
			return err
		}
	}
	if len(x.Findings) == before {
		x.add(OK, "permits", "no contact lapses within a week (%s)", count(len(admitted), "contact"))
	}
	return nil
}

// reportPermit reports a permit that is invalid or expires soon.
func (x *exam) reportPermit(tx *store.Tx, p delivery.KeptPermit, name string) error {
	stage, code, subject, effect := access.Expect, "permit_issued", "your permission for "+name, "they cannot write to you"
	if p.Direction == store.PermitHeld {
		stage, code, subject, effect = access.Queue, "permit_held", "the permission from "+name, "you cannot write to them"
	}
	d, err := x.Node.Access(tx, p.Peer, stage, x.now)
	if err != nil || d.EndedByOwner() { // the permits of such a contact are meant to expire
		return err
	}
	var f *Finding
	switch condition := access.InvalidPermit(p.IssuedAt, p.ExpiresAt, x.now); {
	case p.Valid:
		f = x.add(Notice, code, "%s expires %s", subject, x.when(p.ExpiresAt))
	case condition == access.PermitAhead:
		x.add(Warning, code, "%s is not valid yet, because it is dated ahead of the clock of this machine", subject).about(p.Peer).advise("set the clock", "")
		return nil
	case condition == access.PermitExpired && stage == access.Queue && d.Feature.Waits:
		f = x.add(Warning, code, "your contact with %s lapsed %s, so your messages to it are queued", name, x.when(p.ExpiresAt))
	case condition == access.PermitExpired:
		f = x.add(Warning, code, "%s expired %s, so %s", subject, x.when(p.ExpiresAt), effect)
	case stage == access.Queue && d.PeerKeyEnded, stage == access.Expect && d.KeyEnded:
		f = x.add(Warning, code, "%s was signed with a key that has expired, so %s", subject, effect)
	default:
		f = x.add(Warning, code, "%s was signed with a replaced key, so %s", subject, effect)
	}
	f.about(p.Peer)
	away, err := x.seemsAway(tx, p.Peer)
	switch {
	case err != nil:
		return err
	case d.Feature.Waits: // no request reaches such a peer, and the feature says what does
	case d.Reason == access.PeerKeyEnded: // only the peer can act
	case away && d.MayRequest():
		f.run("maintain") // it renews the permits too, and does not fail for an absent peer
	case d.MayRequest():
		f.run("permit renew %s", p.Peer)
	}
	switch {
	case d.Reason == "" && stage == access.Queue:
		f.advise("then fetch their answer", "pull")
	case d.Reason != access.PermitDue || f.Command == "": // otherwise the command is its advice
		f.follow(d.Advice(name, x.Identity.ACEID()))
	}
	return nil
}

// seemsAway reports whether the last known descriptor of a peer has expired. A request to renew the
// permits fails until the peer has published another.
func (x *exam) seemsAway(tx *store.Tx, peer string) (bool, error) {
	agent, err := storedAgent(tx, peer)
	if err != nil {
		return false, err
	}
	return agent != nil && agent.ExpiresAt <= x.now, nil
}
