package sim

import (
	"cmp"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// TestThief plays worlds in which a thief has a copy of the first host, and keeps writing,
// renewing and moving while the owner recovers. The rules of the other worlds assume one
// installation per identity, so these worlds have their own. -seed and -seeds choose the worlds.
func TestThief(t *testing.T) {
	testsize.Long(t)
	stages, first := newStages(t), max(*firstSeed, 1)
	count := uint64(cmp.Or(*seedCount, testsize.Rounds(3, 4, 200)))
	for seed := first; seed < first+count; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, plan{seed: seed, shape: roomShape})
				defer w.close()
				w.relays = append(w.relays, &relay{w: w, n: len(w.relays), dir: filepath.Join(w.dir, "hideout")})
				stages.set(w)

				playTheft(w)
				if w.broken != nil {
					t.Errorf("seed %d broke %s\n%s", seed, w.broken, strings.Join(w.trace, "\n"))
				}
			})
		})
	}
}

const ofRecovery = "01#rotation-and-recovery"

// theft is the state of a world with a thief.
type theft struct {
	w            *world
	owner, thief *party
	contacts     []*party // one shares the owner's relay
	hideout      *relay   // the thief's own relay
	hideoutDown  bool
}

// party is a copy of a host that takes part in a theft.
type party struct {
	x        *theft
	name     string
	config   core.Config
	endpoint *core.Endpoint

	// Of a contact:
	notified  bool     // its relay has accepted the notice of the recovery
	tolerated []string // the IDs of the thief's packets that are queued before that notice
	heard     bool     // it has received the owner's text
}

func playTheft(w *world) {
	victim := w.hosts[0]
	x := &theft{w: w, hideout: w.relays[len(w.relays)-1]}
	x.owner = x.copyOf(victim, "owner")
	x.thief = x.copyOf(victim, "thief")
	x.contacts = []*party{x.copyOf(w.hosts[1], "near"), x.copyOf(w.hosts[2], "far")}
	defer func() {
		for _, p := range append(x.contacts, x.owner, x.thief) {
			w.must(p.endpoint.Close())
		}
	}()

	for range 4 + w.rand.IntN(10) {
		x.step(victim.root)
	}
	x.recover(victim.next)
	for range 8 {
		x.step(victim.root)
	}

	for _, contact := range x.contacts {
		contact.pull()
		x.thief.write(contact)
		x.owner.write(contact)
		contact.pull()

		// The thief may have used up the peer prekey of the first attempt.
		w.now.Add(61)
		_, err := x.owner.endpoint.RetryDue(w.ctx)
		w.must(err)
		contact.pull()
		if !contact.heard {
			w.violate("a contact accepts the recovered keys", ofRecovery, "%s lacks the owner's text", contact.name)
		}
	}
}

func (x *theft) copyOf(h *host, name string) *party {
	dir := filepath.Join(x.w.dir, name)
	h.export(dir)

	p := &party{x: x, name: name, config: h.config()}
	p.config.StorePath = filepath.Join(dir, "store.db")
	p.config.Transport = p
	p.open()
	return p
}

// step plays one action of the thief. A contact then usually fetches its inbox.
func (x *theft) step(stolenRoot *suite.SigningKey) {
	w := x.w
	w.now.Add(int64(w.some(2, 40, 600)))
	contact := x.contacts[w.rand.IntN(len(x.contacts))]

	switch w.rand.IntN(7) {
	case 0, 1:
		x.thief.write(contact)
	case 2, 3:
		x.thief.delegate(x.thief.config.Identity.State(), stolenRoot)
		x.thief.announce()
	case 4, 5:
		x.thief.config.Relay = w.relays[w.some(1, x.hideout.n, x.hideout.n)].url()
		x.thief.announce()
	case 6:
		x.hideoutDown = !x.hideoutDown
		w.note("the thief's relay is down for others: %t", x.hideoutDown)
	}

	if w.chance(0.7) {
		contact.pull()
	}
}

// recover continues the owner's own log, so the new key has the lowest possible seq.
func (x *theft) recover(nextRoot *suite.SigningKey) {
	now := x.w.now.Add(10)
	commitment := kel.Commitment(wire.SchemeMLDSA65, newKey().PublicKey())
	log, err := x.owner.config.Identity.State().Recover(nextRoot, commitment, now)
	x.w.must(err)

	x.owner.delegate(log, nextRoot)
	x.owner.announce()
	for _, contact := range x.contacts {
		if !contact.notified {
			x.w.violate("a recovery tells every contact", ofRecovery, "%s has no notice", contact.name)
		}
	}
}

func (p *party) open() {
	var err error
	p.endpoint, err = core.Open(p.x.w.ctx, p.config)
	p.x.w.must(err)
}

func (p *party) delegate(log *kel.State, root *suite.SigningKey) {
	key, now := newKey(), p.x.w.now.Load()
	log, err := log.Delegate(root, key.PublicKey(), now, now+wire.MaxSigningKeyLifetime)
	p.x.w.must(err)
	p.config.Identity = kel.NewIdentity(log, key)
}

// announce restarts with the current keys and relay, publishes them and tells the contacts.
func (p *party) announce() {
	w := p.x.w
	w.must(p.endpoint.Close())
	p.open()

	_, err := p.endpoint.Publish(w.ctx, core.PublishOptions{Force: true})
	w.note("%s publishes seq %d at %s: %v", p.name, p.config.Identity.State().Seq(), p.config.Relay, err)
	_, err = p.endpoint.RefreshPermits(w.ctx)
	w.must(err)
}

// write sends the party's name as a text.
func (p *party) write(to *party) {
	w := p.x.w
	out, err := p.endpoint.Enqueue(w.ctx, core.OutMessage{To: to.endpoint.ACEID(), Body: profile.TextBody(p.name)})
	w.must(err)
	_, err = p.endpoint.Attempt(w.ctx, out.MessageID)
	w.note("%s writes to %s: %v", p.name, to.name, err)
}

// pull fetches a contact's inbox, and checks that the notice of the recovery shuts the thief out.
func (p *party) pull() {
	w := p.x.w
	w.note("%s pulls", p.name)
	_, err := p.endpoint.Pull(w.ctx, 0, func(e core.Event) {
		switch {
		case e.Message == nil:
		case e.Message.Body.Equal(profile.TextBody(p.x.owner.name)):
			p.heard = true
		case !slices.Contains(p.tolerated, e.Message.MessageID):
			w.violate("a contact that has fetched the notice refuses the stolen keys", ofRecovery, "%s accepts the thief's text", p.name)
		}
	})
	w.must(err)

	if p.notified {
		p.tolerated = nil
	}
}

// RoundTrip passes a request to its relay, and records the packets for the contacts.
func (p *party) RoundTrip(req *http.Request) (*http.Response, error) {
	x := p.x
	to := x.w.relays[slices.IndexFunc(x.w.relays, func(r *relay) bool { return r.host() == req.URL.Host })]
	if to == x.hideout && x.hideoutDown && p != x.thief {
		return nil, errNetwork
	}

	c := &call{from: x.w.hosts[0], method: req.Method, url: req.URL, header: req.Header}
	if req.Body != nil {
		var err error
		if c.body, err = io.ReadAll(req.Body); err != nil {
			return nil, err
		}
	}
	answer := httptest.NewRecorder()
	to.handler.ServeHTTP(answer, c.request())

	if req.URL.Path == "/v1/send" && answer.Code == http.StatusOK {
		body, err := wire.Parse(c.body, wire.MaxJSONDepth)
		x.w.must(err)
		raw, _ := body.Get("packet")
		queued, err := packet.DecodeValue(raw)
		x.w.must(err)
		x.noteQueued(p, queued)
	}
	return answer.Result(), nil
}

// noteQueued records an accepted packet. The owner's first packet is the notice.
func (x *theft) noteQueued(from *party, queued *packet.Packet) {
	for _, contact := range x.contacts {
		switch {
		case queued.To != contact.config.Identity.ACEID():
		case from == x.owner:
			contact.notified = true
		case !contact.notified:
			contact.tolerated = append(contact.tolerated, queued.MessageID)
		}
	}
}
