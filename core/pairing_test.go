package core_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (a *agent) createLink(o core.LinkOptions) core.CreatedLink {
	a.t.Helper()
	made, err := a.CreateLink(a.t.Context(), o)
	if err == nil {
		made.Link, err = pairing.Parse(made.Link.Reveal())
	}
	if err != nil {
		a.t.Fatal(err)
	}
	return made
}

func (a *agent) join(made core.CreatedLink, want string) {
	a.t.Helper()
	p, err := a.Join(a.t.Context(), made.Link, core.PairingNames{Petname: "ann", DisplayName: "Bob B."})
	if err != nil || p.State != want || p.ID != made.ID {
		a.t.Fatalf("joined %+v, want %s: %v", p, want, err)
	}
}

func (a *agent) wantPairing(made core.CreatedLink, state string) core.Pairing {
	a.t.Helper()
	p, _, err := a.Pairing(a.t.Context(), made.ID)
	if err != nil || p.State != state {
		a.t.Fatalf("pairing %+v, want %s: %v", p, state, err)
	}
	return p
}

// wantCard checks the card that the relay serves.
func (a *agent) wantCard(contact string) {
	a.t.Helper()
	own, err := core.LookupOwn(a.t.Context(), a.config.Relay, a.ACEID(), wire.Development, a.config.Clock())
	if err != nil || own.Card.Contact != contact || own.Card.Listed {
		a.t.Fatalf("the card is not %s and unlisted: %v", contact, err)
	}
}

func (a *agent) wantAdmitted(peers ...*agent) {
	a.t.Helper()
	contacts, err := a.Contacts(a.t.Context())
	contacts = slices.DeleteFunc(contacts, func(c core.Contact) bool { return c.State != "admitted" })
	requests, _ := a.Requests(a.t.Context())
	if err != nil || len(requests) > 0 || !slices.EqualFunc(contacts, peers, func(c core.Contact, p *agent) bool { return c.ACEID == p.ACEID() }) {
		a.t.Fatalf("contacts %+v, requests %+v: %v", contacts, requests, err)
	}
}

func TestLinkConnectsTwoClosedIdentities(t *testing.T) {
	t.Parallel()
	ann, bob := newAgent(t, newRelay(t), closed()), newAgent(t, newRelay(t), closed())
	made := ann.createLink(core.LinkOptions{PairingNames: core.PairingNames{Petname: "bob", DisplayName: "Ann A."}})
	ann.wantCard("open")
	if again := ann.createLink(core.LinkOptions{PairingNames: core.PairingNames{Petname: "bob", DisplayName: "Ann A."}}); !again.Renewed || again.ID != made.ID {
		t.Errorf("a repeated command made another link: %+v", again)
	}
	bob.join(made, core.PairingWaiting)
	wantKinds(t, ann.pull(), core.EventContact)
	ann.wantCard("closed")
	wantKinds(t, bob.pull(), core.EventContact)
	if a, b := ann.wantPairing(made, core.PairingPaired), bob.wantPairing(made, core.PairingPaired); a.DisplayName != "Bob B." || b.DisplayName != "Ann A." {
		t.Errorf("names %q and %q", a.DisplayName, b.DisplayName)
	}
	for name, c := range map[string][2]*agent{"bob": {ann, bob}, "ann": {bob, ann}} {
		if id, err := c[0].Resolve(t.Context(), name); id != c[1].ACEID() {
			t.Errorf("%s is %q: %v", name, id, err)
		}
	}
	ann.send(bob, "hello")
	wantKinds(t, bob.pull(), core.EventMessage)
	bob.join(made, core.PairingPaired)

	// The spent link does not undo the owner's later decision.
	if _, err := ann.Forget(t.Context(), bob.ACEID()); err != nil {
		t.Fatal(err)
	}
	if _, err := bob.Forget(t.Context(), ann.ACEID()); err != nil {
		t.Fatal(err)
	}
	bob.join(made, core.PairingClosed)
	ann.createLink(core.LinkOptions{})
	bob.join(made, core.PairingWaiting)
	ann.pull()
	bob.pull()
	bob.wantPairing(made, core.PairingUsed)
	ann.wantAdmitted()
}

func TestLinkAdmitsOneOfTwoJoiners(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	ann, bob, eve, late := newAgent(t, r, closed()), newAgent(t, r, closed()), newAgent(t, r, closed()), newAgent(t, r, closed())
	made := ann.createLink(core.LinkOptions{})
	bob.join(made, core.PairingWaiting)
	eve.join(made, core.PairingWaiting)
	if _, err := ann.Pull(t.Context(), 1, nil); err != nil { // the card closes between the two requests
		t.Fatal(err)
	}
	ann.wantCard("closed")
	wantKinds(t, ann.pull())
	bob.pull()
	eve.pull()
	bob.wantPairing(made, core.PairingPaired)
	eve.wantPairing(made, core.PairingUsed)
	late.join(made, core.PairingClosed)
	ann.wantAdmitted(bob)
	eve.wantAdmitted()
}

func TestOpenedCardShowsNoStranger(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	ann, eve, blocked := newAgent(t, r, closed()), newAgent(t, r, closed()), newAgent(t, r, closed())
	text := profile.OfficialByID(profile.TextID)
	ann.reopen(func(c *core.Config) { c.Accept = map[string]string{text.ID: text.Digest} })
	made := ann.createLink(core.LinkOptions{})
	if _, err := eve.Connect(t.Context(), ann.ACEID(), profile.TextID, "ace-pair/1 "+strings.Repeat("0", 32)+" Bob"); err != nil {
		t.Fatal(err)
	}
	blocked.join(made, core.PairingWaiting)
	if _, err := ann.Block(t.Context(), blocked.ACEID()); err != nil {
		t.Fatal(err)
	}
	if kinds := ann.pull(); slices.ContainsFunc(kinds, func(k string) bool { return k != core.EventDropped }) {
		t.Errorf("events %v", kinds)
	}
	ann.wantAdmitted()
	ann.wantPairing(made, core.PairingWaiting)
	wantKinds(t, eve.pull())
	if c, _, _ := ann.Contact(t.Context(), blocked.ACEID()); c.State != "blocked" {
		t.Errorf("the blocked peer is %q", c.State)
	}
	if _, err := ann.Join(t.Context(), blocked.createLink(core.LinkOptions{}).Link, core.PairingNames{}); !errors.Is(err, fault.NotPermitted) {
		t.Errorf("joining a blocked peer: %v", err)
	}
}

func TestLinkThatEndsClosesTheCard(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for _, state := range []string{core.PairingExpired, core.PairingCancelled, core.PairingDeclined} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			r := newRelay(t)
			ann, bob := newAgent(t, r, closed()), newAgent(t, r, closed())
			made := ann.createLink(core.LinkOptions{Lifetime: 100, Confirm: true})
			bob.join(made, core.PairingWaiting)
			var err error
			switch state {
			case core.PairingExpired:
				r.ahead.Store(200)
			case core.PairingCancelled:
				_, err = ann.CancelPairing(t.Context(), made.ID)
			case core.PairingDeclined:
				ann.pull()
				err = ann.Reject(t.Context(), bob.ACEID())
			}
			if err != nil {
				t.Fatal(err)
			}
			ann.pull()
			wantKinds(t, bob.pull(), core.EventContact)
			ann.wantPairing(made, state)
			bob.wantPairing(made, state)
			ann.wantCard("closed")
			ann.wantAdmitted()
		})
	}
}

func TestConfirmedLinkSurvivesDaysApart(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	ann, bob := newAgent(t, r, closed()), newAgent(t, r, closed())
	made := ann.createLink(core.LinkOptions{Confirm: true, PairingNames: core.PairingNames{Petname: "bob"}})
	bob.join(made, core.PairingWaiting)
	r.ahead.Store(2 * 86400) // the relay has dropped the request
	wantKinds(t, ann.pull())
	for range 3 { // one request is sent; the relay would refuse a third
		if u, err := bob.Upkeep(t.Context()); err != nil || len(u.Failures) > 0 {
			t.Fatal(u.Failures, err)
		}
	}
	wantKinds(t, ann.pull(), core.EventContactRequest)
	ann.wantPairing(made, core.PairingConfirming)
	if requests, _ := ann.Requests(t.Context()); requests[0].Note != "Bob B." {
		t.Errorf("note %q", requests[0].Note)
	}
	if c, err := ann.Accept(t.Context(), bob.ACEID()); err != nil || c.Name != "bob" {
		t.Fatal(c, err)
	}
	bob.pull()
	bob.wantPairing(made, core.PairingPaired)
	if _, err := ann.Upkeep(t.Context()); err != nil {
		t.Fatal(err)
	}
	ann.wantCard("closed")
}

func TestLostReplyToAJoinerIsRepeated(t *testing.T) {
	t.Parallel()
	theirs := newRelay(t)
	ann, bob := newAgent(t, newRelay(t), closed()), newAgent(t, theirs, closed())
	made := ann.createLink(core.LinkOptions{PairingNames: core.PairingNames{DisplayName: "Ann A."}})
	bob.join(made, core.PairingWaiting)
	theirs.stop()
	ann.pull()
	ann.wantPairing(made, core.PairingAnswering)
	ann.wantCard("open")
	theirs.serve(t, strings.TrimPrefix(theirs.url, "http://"))
	ann.pull()
	ann.wantCard("closed")
	bob.pull()
	if p := bob.wantPairing(made, core.PairingPaired); p.DisplayName != "Ann A." {
		t.Errorf("name %q", p.DisplayName)
	}
	ann.wantAdmitted(bob)
	bob.wantAdmitted(ann)
}

func TestLinkLeavesAnOpenCardAlone(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	ann, bob, eve := newAgent(t, r, descriptor.CardRecord{Contact: "open"}), newAgent(t, r, closed()), newAgent(t, r, closed())
	bob.join(ann.createLink(core.LinkOptions{}), core.PairingWaiting)
	if _, err := eve.Connect(t.Context(), ann.ACEID(), profile.TextID, "hi"); err != nil {
		t.Fatal(err)
	}
	wantKinds(t, ann.pull(), core.EventContact, core.EventContactRequest)
	ann.wantCard("open")
}

func TestLinkDoesNotReachAPrivateAddress(t *testing.T) {
	t.Parallel()
	r := newRelay(t)
	link, bob := newAgent(t, r, closed()).createLink(core.LinkOptions{}).Link, newAgent(t, r, closed())
	link.Relay = strings.Replace(r.url, "http:", "https:", 1)
	bob.reopen(func(c *core.Config) { c.Loopback, c.Relay = false, "https://"+testnet.Reserve(t).String() })
	if p, err := bob.Join(t.Context(), link, core.PairingNames{}); !errors.Is(err, fault.BlockedAddress) || p.Unfinished() {
		t.Errorf("joined %+v: %v", p, err)
	}
}
