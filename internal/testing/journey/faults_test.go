package journey

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/ace-toolkit/ace/internal/cli/command"
)

func faultActions() [][]*action {
	relaysAreUp := func(c call) bool { return c.w.relaysAreUp() }
	isEarly := func(c call) bool { return c.w.offset.Load() < 30*day } // a post waits for 90 days
	tampering := func(how string, tamper func([]inboxEntry) []inboxEntry) *action {
		return &action{line: "{who}$ ace pull  # the relay " + how, weight: 2, cause: lyingRelay, run: func(c call) {
			c.w.setRelays(func(r *relay) { r.tamper = tamper })
			c.typeLine()
			c.w.setRelays(func(r *relay) { r.tamper = nil })
		}}
	}
	return [][]*action{{
		{line: "{days} days pass without {who}", weight: 2, when: isEarly, run: passDays},
		{line: "{other} writes {new} to {room}, and {days} days pass without {who}", weight: 2,
			when: func(c call) bool { return isEarly(c) && bothAreMembers(c) }, run: func(c call) {
				c.other.write(&message{word: c.args["{new}"], room: c.room}, false, func() bool { return c.other.run("send", c.room, c.args["{new}"]).ok() })
				passDays(c)
			}},
		{line: "a night passes", weight: 2, run: func(c call) { c.w.advance(15 * hour) }},
	}, {
		{line: "{who} makes a backup", weight: 4, uses: "identity backup create",
			when: func(c call) bool { return c.who.backup == nil }, run: func(c call) { c.who.backUp() }},
		{line: "{who} loses the laptop and restores the backup", weight: 4, uses: "identity backup restore, publish",
			when: func(c call) bool { return c.who.backup != nil && relaysAreUp(c) }, run: func(c call) { c.who.restore() }},
	}, {
		{line: "{who} moves to a new laptop", weight: 2, when: func(c call) bool { return c.who.old == nil && relaysAreUp(c) }, run: func(c call) {
			c.who.stopAPI()
			if old := c.who.machine; c.who.backUp() && c.who.restore() {
				c.who.old = old
			}
		}},
		{line: "{who}$ ace room read team && ace pull  # on the old laptop", weight: 5, when: func(c call) bool { return c.who.old != nil }, run: func(c call) {
			p := c.who
			p.machine, p.old = p.old, p.machine
			before := p.acknowledgements.Load()
			if c.typeLine(); p.acknowledgements.Load() > before { // otherwise it has taken nothing
				c.w.note(event{cause: oldLaptop, who: p})
			}
			p.machine, p.old = p.old, p.machine
		}},
	}, {
		{line: "{relay} goes down", weight: 2, when: relaysAreUp, run: func(c call) { c.relay().stop() }},
		{line: "{relay} comes back", weight: 8, when: func(c call) bool { return !c.relay().isUp() }, run: func(c call) { c.relay().start() }},
	}, {
		{line: "the clock of {who} is off by {minutes} minutes", weight: 2, cause: wrongClock, run: func(c call) {
			c.who.stopAPI()
			c.who.machine.skew.Store(c.number("{minutes}") * minute)
		}},
		{line: "{who} sets the clock right", weight: 2, when: func(c call) bool { return c.who.machine.skew.Load() != 0 }, run: func(c call) {
			c.who.stopAPI()
			c.who.machine.skew.Store(0)
		}},
	}, {
		tampering("repeats a packet in place of another", repeatPacket),
		tampering("reverses the packets", reversePackets),
		tampering("corrupts a packet", corruptPacket),
		{line: "{who}$ ace maintain && ace pull  # the relays serve old descriptors", weight: 1, cause: lyingRelay, run: func(c call) {
			c.w.setRelays(func(r *relay) { r.stale = true })
			c.typeLine()
			c.w.setRelays(func(r *relay) { r.stale = false })
		}},
	}, {
		{line: "{who}$ ace pull  # interrupted at its second request", weight: 2, cause: kill, run: func(c call) { c.interrupt(2) }},
		{line: "{who}$ ace send {room} {new}  # interrupted at its first request", weight: 2, cause: kill, when: isMember, run: func(c call) {
			c.who.write(c.newMessage(), false, func() bool { return c.interrupt(1) })
		}},
	}, {
		{line: "{who}$ ace identity delegate --yes", weight: 1, cause: keyChange, run: changeKeys},
		{line: "{who}$ ace identity rotate --yes", weight: 1, cause: keyChange, run: changeKeys},
		{line: "{who}$ ace identity move <{relay}> --yes", weight: 1, cause: keyChange, run: changeKeys},
		{line: "{who}$ ace identity relay add <{relay}> && ace identity relay list", weight: 1},
		{line: "{who}$ ace identity relay remove <{relay}> --yes", weight: 1, cause: keyChange},
		{line: "{who}$ ace identity recover --next-root ~/.config/ace-recovery/default.next-root --new-next-root-out ~/next.key --yes", weight: 1, cause: keyChange, run: changeKeys},
	}}
}

func (c call) number(name string) int64 {
	n, err := strconv.ParseInt(c.args[name], 10, 64)
	must(c.w.t, err)
	return n
}

func (w *world) setRelays(change func(*relay)) {
	for _, r := range w.relays {
		r.set(func() { change(r) })
	}
}

// passDays lets the others run ace every six days.
func passDays(c call) {
	days := c.number("{days}")
	for _, p := range c.w.people {
		if p != c.who && p.isOffline() {
			c.w.note(event{cause: offline, who: p, days: days})
		}
	}
	c.w.note(event{cause: absence, who: c.who, days: days})

	for left := days; left > 0; left -= 6 {
		c.w.advance(min(left, 6) * day)
		c.w.pullAll(c.who)
	}
}

// interrupt runs the step's command, and cancels it when a relay gets its nth request.
func (c call) interrupt(n int) bool {
	p := c.process(c.commands())
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	p.ctx = ctx
	requests := make(chan struct{}, n-1)
	c.w.setRelays(func(r *relay) {
		r.onRequest = func() {
			select {
			case requests <- struct{}{}:
			default:
				cancel(command.SignalError(os.Interrupt))
			}
		}
	})
	defer c.w.setRelays(func(r *relay) { r.onRequest = nil })
	return c.who.start(p).ok()
}

// changeKeys runs a command after which an earlier backup needs the recovery key.
func changeKeys(c call) {
	c.who.backup = nil
	c.typeLine()
}

func (p *person) passphraseFlag() string {
	return "--backup-passphrase-file=" + p.writeFile("passphrase", "a long backup passphrase")
}

// backup is a backup file, with what the person had when it was made.
type backup struct {
	path   string
	step   int
	words  map[string]bool
	rooms  map[string]roomView
	copies map[string]map[*person]progress // see [person.outbox]
}

func (p *person) backUp() bool {
	b := &backup{
		path:   filepath.Join(p.w.site.workDir(), fmt.Sprint(p.name, p.w.step, ".backup")),
		step:   p.w.step,
		words:  map[string]bool{},
		rooms:  map[string]roomView{},
		copies: p.outbox(),
	}
	for _, room := range roomNames {
		b.rooms[room] = p.showRoom(room)
	}
	for _, e := range query[[]entry](p, "search", "word", "in:all") {
		b.words[e.word()] = true
	}

	if !p.run("identity", "backup", "create", "-o", b.path, "--include", "store", p.passphraseFlag()).ok() {
		return false
	}
	p.backup = b
	return true
}

// restore moves the person to a new machine with the backup.
func (p *person) restore() bool {
	p.stopAPI()
	old, backup := p.machine, p.backup
	p.machine, p.backup = p.w.newMachine(fmt.Sprint(p.name, p.w.step)), nil
	if r := p.run("identity", "backup", "restore", backup.path, "--yes", p.passphraseFlag()); !r.ok() {
		p.w.report("advice", "a backup cannot be restored", "%s: %s", p, r.err)
		p.machine = old
		return false
	}
	p.w.note(event{cause: restore, who: p, backup: backup})
	p.run("publish")
	return true
}
