package roster

import (
	"fmt"
	"slices"
	"strings"
)

// The world is five identities and a network, in memory. It stands for the caller of this package: it
// keeps the notices, signs and checks proofs, and judges posts.

const people = 5

// names are also the ACE IDs.
var names = [people]string{"ann", "bob", "cat", "dee", "eli"}

func indexOf(name string) int { return slices.Index(names[:], name) }

// store is what a backup has.
type store struct {
	State
	notices [people][3]queued // by peer and kind
	links   [people]int       // by member: the last link of this identity that it has used
	joins   [people]int       // by inviter: the link of an unanswered join
	invited [people]bool      // by inviter: a roster is shown as an invitation
}

type queued struct {
	expiresAt Time // 0 if there is no notice
	packet    int  // 0 until it is sent, and after it is lost
}

type node struct {
	store
	id, key int
	outcome Outcome // of the last call of world.apply
	backup  *store
	inbox   []*packet
	last    *packet // the last sync that it has received
	absent  bool    // it never returns

	restored bool
	voidBy   string           // the signer of a void proof that it needed
	seenGone [people]seenGone // by member
}

type seenGone struct {
	joined Membership
	owner  string
	term   int64
}

// packet is a sync, or a post if sync is nil.
type packet struct {
	id       int
	from, to *node
	kind     NoticeKind
	sync     *Sync
	link     int
	number   Number
}

// proof is void once its signer has another key.
type proof struct {
	w      *world
	signer *node
	key    int
}

func (p *proof) Valid() bool {
	if p.key != p.signer.key {
		p.w.receiver.voidBy = p.signer.Self
	}
	return p.key == p.signer.key
}

type world struct {
	nodes       [people]node
	proofs      [people]*proof
	receiver    *node
	now         Time
	packets     int
	transferred bool
	failure     string
}

// newWorld returns a room of ann with bob and cat.
func newWorld() *world {
	w := &world{now: 1_800_000_000}
	for i := range w.nodes {
		w.nodes[i] = node{id: i, store: store{State: State{Self: names[i], Room: "room"}}}
		w.proofs[i] = &proof{w, &w.nodes[i], 0}
	}
	ann := &w.nodes[0]
	w.apply(ann, Create{Title: "team", OwnName: "ann"})
	w.admit(ann, &w.nodes[1], &w.nodes[2])
	w.send(ann)
	w.settle()
	return w
}

func (w *world) fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf(format, args...)
	}
}

// apply applies an event, and keeps the notices that are owed. It reports false if the event is refused.
func (w *world) apply(n *node, e Event) bool {
	w.receiver = n
	next, err := Apply(n.State, e, w.now)
	if err != nil {
		return false
	}
	n.State = next.State
	n.outcome = next
	for _, c := range n.outcome.Changes {
		if c.Ends() && c.Before.ACEID != n.Self {
			n.notices[indexOf(c.Before.ACEID)][NoticeState] = queued{}
		}
	}
	for i, peer := range names {
		for _, owed := range Owed(&n.outcome, peer) {
			q := &n.notices[i][owed.Kind]
			switch {
			case owed.IfIntroduced && owed.Kind == NoticeState:
			case owed.Replaces || q.expiresAt == 0:
				*q = queued{expiresAt: owed.ExpiresAt}
			}
		}
	}
	if len(n.outcome.Changes) > 0 {
		w.checkNobodyReturns(n)
	}
	return true
}

// record applies an event by which nothing becomes owed.
func (w *world) record(n *node, e Event) {
	next, _ := Apply(n.State, e, w.now)
	n.State = next.State
}

func (w *world) admit(owner *node, joiners ...*node) {
	var e Admit
	for _, n := range joiners {
		e = append(e, Member{ACEID: n.Self, Name: n.Self})
	}
	if w.apply(owner, e) {
		for _, n := range joiners {
			w.packets++
			owner.links[n.id], n.joins[owner.id] = w.packets, w.packets
		}
	}
}

// send sends the notices that are not in flight.
func (w *world) send(n *node) {
	for to := range n.notices {
		for kind := range NoticeKind(3) {
			q := &n.notices[to][kind]
			if q.expiresAt == 0 || q.packet != 0 {
				continue
			}
			c, needed := n.Compose(names[to], kind)
			if kind == NoticeState {
				w.record(n, Queued{names[to]})
			}
			if !needed || q.expiresAt <= w.now {
				*q = queued{}
				continue
			}
			p := &packet{kind: kind, sync: &Sync{Message: Message{From: n.Self, Owner: c.Owner}, Version: c.Version, Digest: c.Digest, Asks: c.Asks}}
			for _, h := range c.Statements {
				if h.Signer == n.Self {
					h.Proof = w.proofs[n.id]
				}
				p.sync.Statements = append(p.sync.Statements, h.Signed)
			}
			if n.Members.Has(names[to]) {
				p.link = n.links[to]
			}
			q.packet = w.transmit(n, &w.nodes[to], p)
		}
	}
}

func (w *world) transmit(from, to *node, p *packet) int {
	w.packets++
	if p.id, p.from, p.to = w.packets, from, to; !to.absent {
		to.inbox = append(to.inbox, p)
	}
	return p.id
}

func (w *world) post(n *node) {
	if n.Status != Joined {
		return
	}
	for _, m := range n.Members {
		if !m.Gone && m.ACEID != n.Self {
			w.transmit(n, &w.nodes[indexOf(m.ACEID)], &packet{number: n.Number})
		}
	}
	if slices.ContainsFunc(n.Peers, func(p Peer) bool { return p.Dispute != NoDispute }) {
		w.apply(n, Posted{})
	}
}

// receive handles a packet. Its receipt reaches the sender at once.
func (w *world) receive(p *packet) {
	n, from := p.to, p.from
	switch {
	case p.sync != nil:
		w.receiveSync(p)
		if q := &from.notices[n.id][p.kind]; q.packet == p.id {
			if *q = (queued{}); p.kind == NoticeState {
				w.record(from, Delivered{n.Self})
			}
		}
	case n.Status == Joined && n.Members.Has(from.Self):
		if p.number != n.Number || n.Unconfirmed || n.hasPending() { // the caller takes the same shortcut
			w.apply(n, Heard{From: from.Self, Number: p.number})
		}
	case n.Status != "" || n.Deleted:
		w.apply(from, Rejected{By: n.Self})
	case !n.invited[from.id]: // it reports the number 0
		w.apply(from, Heard{From: n.Self})
	}
}

func (w *world) receiveSync(p *packet) {
	n, e := p.to, *p.sync
	e.Consent = Consent{
		Joined: p.link != 0 && n.joins[p.from.id] == p.link, Invited: n.invited[p.from.id],
		Open: n.joins != [people]int{} || n.invited != [people]bool{},
	}
	wasMember := n.Status == Joined
	if n.last = p; !w.apply(n, e) {
		w.fail("%s refuses a sync of %s", n.Self, e.From)
	}
	if n.outcome.UsedJoins {
		n.joins[p.from.id] = 0
	}
	if n.outcome.Entered {
		n.invited = [people]bool{}
	}
	if n.outcome.Invitation != nil {
		n.invited[p.from.id] = true
	}
	if !wasMember && n.Status == Joined && !e.Consent.Joined {
		w.fail("%s is in the room without having joined", n.Self)
	}
}

// take removes the packets of a sender, or of all if it is nil, from an inbox.
func (n *node) take(from *node) (taken []*packet) {
	if from == nil {
		taken, n.inbox = n.inbox, nil
		return taken
	}
	n.inbox = slices.DeleteFunc(n.inbox, func(p *packet) bool {
		if p.from == from {
			taken = append(taken, p)
		}
		return p.from == from
	})
	return taken
}

// lose lets packets expire. Their senders queue the notices again when they next run.
func lose(packets []*packet) {
	for _, p := range packets {
		if q := &p.from.notices[p.to.id][p.kind]; q.packet == p.id {
			q.packet = 0
		}
	}
}

// settle lets everybody run until no packet is left.
func (w *world) settle() {
	for range 20 {
		before := w.packets
		idle := true
		for i := range w.nodes {
			if n := &w.nodes[i]; !n.absent {
				w.now++
				for _, p := range n.take(nil) {
					idle = false
					w.receive(p)
				}
				w.send(n)
			}
		}
		if idle && w.packets == before {
			return
		}
	}
	w.fail("the exchange does not end")
}

// The verbs of a step. Those up to losesFrom have an object.
const (
	admits = iota
	removes
	transfersTo
	pullsFrom
	losesFrom
	pulls
	pullsBackwards
	pullsAgain
	losesAll
	posts
	leaves
	backsUp
	restores
	changesKey
	vanishes
	waits
	settles
)

var verbs = [...]string{
	"admits", "removes", "transfers to", "pulls from", "loses packets of", "pulls", "pulls backwards", "gets the last sync again", "loses all packets",
	"posts", "leaves", "backs up", "restores", "changes its key", "never returns", "waits 35 days", "lets all pull",
}

// step is one event of a history, such as "ann transfers to bob".
type step struct{ subject, verb, object int }

func (s step) String() string {
	text := names[s.subject] + " " + verbs[s.verb]
	if s.verb <= losesFrom {
		text += " " + names[s.object]
	}
	return text
}

// parse reads steps that are separated by semicolons.
func parse(script string) (steps []step) {
	for text := range strings.SplitSeq(script, ";") {
		words := strings.Fields(text)
		s := step{subject: indexOf(words[0]), object: indexOf(words[len(words)-1])}
		if words = words[1:]; s.object >= 0 {
			words = words[:len(words)-1]
		}
		if s.verb, s.object = slices.Index(verbs[:], strings.Join(words, " ")), max(s.object, 0); s.verb < 0 || s.subject < 0 {
			panic("no such step: " + text)
		}
		steps = append(steps, s)
	}
	return steps
}

// run runs a step. One that its subject cannot take does nothing.
func (w *world) run(s step) {
	n, other := &w.nodes[s.subject], &w.nodes[s.object]
	if w.now += 60; n.absent {
		return
	}
	var packets []*packet
	switch s.verb {
	case admits:
		if other.Status != Joined && !other.absent && n != other {
			w.admit(n, other)
		}
	case removes:
		w.apply(n, Remove{other.Self})
	case transfersTo:
		w.transferred = w.apply(n, Transfer{other.Self}) || w.transferred
	case pullsFrom:
		packets = n.take(other)
	case losesFrom:
		lose(n.take(other))
		return
	case pulls:
		packets = n.take(nil)
	case pullsBackwards:
		packets = n.take(nil)
		slices.Reverse(packets)
	case pullsAgain:
		if n.last != nil {
			packets = append(packets, n.last)
		}
	case losesAll:
		lose(n.take(nil))
		return
	case posts:
		w.post(n)
	case leaves:
		w.apply(n, Leave{})
	case backsUp:
		backup := n.store
		n.backup = &backup
	case restores:
		w.restore(n)
	case changesKey:
		n.key++
		w.proofs[n.id] = &proof{w, n, n.key}
	case vanishes:
		n.absent = !slices.ContainsFunc(w.nodes[:], func(n node) bool { return n.absent })
	case waits:
		w.now += 35 * Day
		for i := range w.nodes {
			lose(w.nodes[i].take(nil))
		}
	case settles:
		w.settle()
	}
	for _, p := range packets {
		w.receive(p)
	}
	if !n.absent {
		w.send(n)
	}
}

func (w *world) restore(n *node) {
	if n.backup == nil {
		return
	}
	n.store, n.backup, n.restored, n.seenGone = *n.backup, nil, true, [people]seenGone{}
	for to := range n.notices {
		for kind := range n.notices[to] {
			n.notices[to][kind].packet = 0
		}
	}
	w.apply(n, Restored{})
}

// view returns what an identity sees, such as "*ann bob" for a room of ann with bob.
func (n *node) view() string {
	if n.Status != Joined {
		return string(n.Status)
	}
	var list []string
	for _, name := range names {
		switch {
		case !n.Members.Has(name):
		case name == n.Owner:
			list = append(list, "*"+name)
		default:
			list = append(list, name)
		}
	}
	return strings.Join(list, " ")
}
