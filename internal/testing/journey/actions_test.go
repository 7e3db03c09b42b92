package journey

import (
	"regexp"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/fault"
)

// features groups the actions that a journey turns on or off together. The first group is always on.
var features = sync.OnceValue(func() [][]*action {
	return slices.Concat(messageActions(), roomActions(), agentActions(), faultActions(), otherActions())
})

func allActions() []*action { return slices.Concat(features()...) }

func isMember(c call) bool { return c.who.seat(c.room).isMember() }

func bothAreMembers(c call) bool { return isMember(c) && c.other.seat(c.room).isMember() }

// haveMet reports whether both people have been in the room team, and so have names for each other.
func haveMet(c call) bool { return c.who.seat("team").asked && c.other.seat("team").asked }

// newMessage returns the message of the step's new word. It goes to the room, or else to the other person.
func (c call) newMessage() *message {
	m := &message{word: c.args["{new}"], room: c.room, agent: c.args["{agent}"]}
	if c.room == "" {
		m.to = c.other
	} else {
		m.wakes = c.other
	}
	return m
}

func send(c call) { c.who.write(c.newMessage(), false, c.typeLine) }

func sendFile(c call) {
	c.who.writeFile(c.args["{new}"]+".txt", "the content of "+c.args["{new}"])
	m := c.newMessage()
	m.isFile = true
	c.who.write(m, false, c.typeLine)
}

func isReceived(c call) bool { return c.earlier.author != c.who }

func isPost(c call) bool { return c.earlier.room != "" }

func reply(c call) {
	m := &message{word: c.args["{new}"], room: c.earlier.room, wakes: c.earlier.author}
	if m.room == "" {
		m.to = c.earlier.author
	}
	c.who.write(m, false, c.typeLine)
}

func replyPrivately(c call) {
	c.who.write(&message{word: c.args["{new}"], to: c.earlier.author}, false, c.typeLine)
}

// file runs a command that marks or moves a message, so that an agent may no longer get it.
func file(c call) {
	c.earlier.filed[c.who] = true
	c.typeLine()
}

func remove(c call) {
	c.earlier.deleted[c.who] = true
	file(c)
}

// markDeleted records that the person has deleted the messages that match.
func (p *person) markDeleted(matches func(*message) bool) {
	for _, m := range p.w.messages {
		if matches(m) {
			m.filed[p] = true
			m.deleted[p] = true
		}
	}
}

func prune(c call) {
	c.typeLine()
	c.who.markDeleted(func(m *message) bool { return m.at < c.w.now()-14*day+hour }) // a clock may be wrong
}

func deleteRoom(c call) {
	if c.typeLine() {
		c.who.markDeleted(func(m *message) bool { return m.room == c.room })
	}
}

func eraseContact(c call) {
	if c.typeLine() {
		c.who.markDeleted(func(m *message) bool { return m.author == c.other || m.to == c.other })
		c.noteEndedContact()
	}
}

func refuseContact(c call) {
	c.typeLine() // a block applies even if the command cannot tell the relay
	c.noteEndedContact()
}

func (c call) noteEndedContact() {
	if !c.who.hasContact(c.other) {
		c.w.note(event{cause: endContact, who: c.who, other: c.other, lastStep: ongoing})
	}
}

func messageActions() [][]*action {
	isOwn := func(c call) bool { return !isReceived(c) }
	return [][]*action{{
		{line: "{who}$ ace send {room} {new}", weight: 24, when: isMember, run: send},
		{line: "{who}$ ace pull", weight: 12},
		{line: "{who}$ ace room read {room}", weight: 6, when: func(c call) bool { return c.who.seat(c.room).asked }, run: func(c call) { c.who.readRoom(c.room) }},
		{line: "everybody runs ace pull", weight: 6, run: func(c call) { c.w.pullAll(nil) }},
		{line: "{who} compares the views of {room}", weight: 2, uses: "room list, room show, search, status, inbox list, mcp, api serve, token create, token revoke, web, tui",
			when: func(c call) bool { return c.who.seat(c.room).asked }, run: func(c call) { c.who.compareViews(c.room) }},
	}, {
		{line: "{who}$ ace send team/{other} {new}", weight: 4, when: haveMet, run: send},
		{line: "{who}$ ace reply <{word}> {new}", weight: 4, when: isReceived, run: reply},
		{line: "{who}$ ace reply <{word}> {new} --private", weight: 1, when: func(c call) bool { return isReceived(c) && isPost(c) }, run: replyPrivately},
		{line: "{who}$ ace ask team/{other} {new} --timeout 200ms", weight: 1, when: haveMet, run: func(c call) {
			c.who.write(c.newMessage(), false, func() bool { c.typeLine(); return false })
		}},
	}, {
		{line: "{who}$ ace send {room} --file ~/{new}.txt", weight: 4, when: isMember, run: sendFile},
		{line: "{who}$ ace send team/{other} --file ~/{new}.txt", weight: 2, when: haveMet, run: sendFile},
		{line: "{who}$ ace file list && ace file show <{word}> && ace file save <{word}> -o ~/saved --force", weight: 2,
			when: func(c call) bool { return c.earlier.isFile }},
	}, {
		{line: "{who} writes {new} to {room} on the page", weight: 2, uses: "web", when: isMember, run: func(c call) {
			c.who.write(c.newMessage(), false, func() bool { return c.who.postOnPage(c.room, c.args["{new}"]) })
		}},
		{line: "{who} writes {new} to {room} in the TUI", weight: 2, uses: "tui", when: isMember, run: func(c call) {
			c.who.write(c.newMessage(), false, func() bool { return c.who.postInTUI(c.room, c.args["{new}"]) })
		}},
	}, {
		{line: "{who}$ ace read <{word}>", weight: 1, run: file},
		{line: "{who}$ ace ack <{word}>", weight: 1, when: isReceived, run: file},
		{line: "{who}$ ace unack <{word}>", weight: 1, when: isReceived, run: file},
		{line: "{who}$ ace archive <{word}>", weight: 1, run: file},
		{line: "{who}$ ace trash <{word}>", weight: 1, run: remove},
		{line: "{who}$ ace trash <{word}> && ace restore <{word}>", weight: 1, run: file},
		{line: "{who}$ ace trash <{word}> && ace trash delete <{word}> --yes", weight: 1, run: remove},
		{line: "{who}$ ace trash empty --yes", weight: 1},
	}, {
		{line: "{who}$ ace outbox list && ace outbox show <{word}> && ace trace <{word}>", weight: 1, when: isOwn},
		{line: "{who}$ ace outbox retry <{word}>", weight: 1, when: isOwn},
		{line: "{who}$ ace outbox abandon <{word}> --yes", weight: 1, when: isOwn, run: abandon},
		{line: "{who}$ ace file cancel <{word}> --yes", weight: 2, when: func(c call) bool { return isOwn(c) && c.earlier.isFile }, run: abandon},
		{line: "{who}$ ace inbox prune --older-than 14d --yes && ace outbox prune --older-than 14d --yes", weight: 1,
			when: func(c call) bool { return c.w.events.of(absence).any() }, run: prune},
	}}
}

func abandon(c call) {
	c.earlier.abandoned = c.typeLine() || c.earlier.abandoned
}

// takesPart reports whether the person has had to do with another one. Otherwise nothing reaches it.
func (p *person) takesPart() bool { return p.isPaired || p.seat("team").asked || p.seat("ops").asked }

// pullAll lets everybody run ace pull, except one person, who may be nil.
func (w *world) pullAll(except *person) {
	for _, p := range w.people {
		if p != except && p.takesPart() {
			p.run("pull")
		}
	}
}

var joinLink = regexp.MustCompile(`http://\S+/join#[a-z0-9]+`)

// isOwner reports whether the person's own ace names it as the owner.
func isOwner(c call) bool { return isMember(c) && c.who.showRoom(c.room).Owner == c.who.id }

func canInvite(c call) bool { return !c.other.seat(c.room).isMember() && isOwner(c) }

func canInviteContact(c call) bool { return haveMet(c) && canInvite(c) }

// noteJoin records that the other person asks to join the room.
func (c call) noteJoin() {
	c.other.seat(c.room).ask()
	c.w.note(event{cause: join, who: c.other, other: c.who, room: c.room})
}

func joinByLink(c call) {
	link := joinLink.FindString(c.who.run("room", "invite", c.room, "--people", "1", "--no-wait").out)
	if link != "" {
		c.noteJoin()
		c.other.run("join", link, "--display-name", c.other.name, "--yes", "--no-wait")
	}
}

// admit lets the owner answer a join.
func admit(c call) {
	c.who.run("pull")
	if s := c.other.seat(c.room); s.asked && c.who.showRoom(c.room).has(c.other) {
		s.admitted = true
	}
}

func depart(p *person, c call) {
	if c.typeLine() {
		p.seat(c.room).leave()
		c.w.note(event{cause: departure, who: p, room: c.room, lastStep: ongoing})
	}
}

func share(c call) {
	for _, e := range queryOptional[[]entry](c.who, fault.UnknownPeer, "room", "read", c.room, "--limit", "0") {
		if m := c.w.message(e.word()); m != nil && !m.held {
			m.entitled[c.other], m.sharedWith[c.other] = true, true
		}
	}
	c.typeLine()
}

func withdraw(c call) {
	if m := c.earlier; c.typeLine() {
		m.withdrawer, m.withdrawnAt = c.who, c.w.step
	}
}

func roomActions() [][]*action {
	mayWithdraw := func(c call) bool {
		c.room = c.earlier.room
		return isPost(c) && (!isReceived(c) || isOwner(c))
	}
	ownsWithOther := func(c call) bool { return bothAreMembers(c) && isOwner(c) }
	return [][]*action{{
		{line: "{who} admits {other} to {room} with a link", weight: 8, uses: "room invite, join", when: canInvite, run: func(c call) { joinByLink(c); admit(c) }},
		{line: "{other} uses a link of {who} to {room}", weight: 2, when: canInvite, run: joinByLink},
		{line: "{who}$ ace room invite {room} --people 2 --no-wait  # nobody uses the link", weight: 1, when: isOwner},
		{line: "{who}$ ace room share {room} {other} --last 50", weight: 5, when: bothAreMembers, run: share},
	}, {
		{line: "{who}$ ace room withdraw <{word}>", weight: 8, when: mayWithdraw, run: withdraw},
	}, {
		{line: "{who}$ ace room remove {room} {other} --yes", weight: 3, when: ownsWithOther, run: func(c call) { depart(c.other, c) }},
		{line: "{who}$ ace room leave {room} --yes", weight: 1, when: isMember, run: func(c call) { depart(c.who, c) }},
		{line: "{who}$ ace room delete {room} --yes", weight: 1, when: func(c call) bool { return c.who.seat(c.room).out }, run: deleteRoom},
	}, {
		{line: "{who}$ ace room transfer {room} {other} --yes", weight: 3, cause: transfer, when: ownsWithOther},
	}, {
		{line: "{who}$ ace room create ops --display-name {who}", weight: 4, run: func(c call) {
			if c.typeLine() {
				*c.who.seat("ops") = seat{asked: true, admitted: true}
				c.w.note(event{cause: join, who: c.who, room: "ops"})
			}
		}, when: func(c call) bool {
			return !slices.ContainsFunc(c.w.people, func(p *person) bool { return p.seat("ops").asked })
		}},
		{line: "{other} accepts an invitation of {who} to {room}", weight: 5, uses: "room invite, room accept", when: canInviteContact, run: func(c call) {
			if c.who.run("room", "invite", c.room, c.other.id, "--no-wait").ok() {
				c.other.run("pull")
				c.noteJoin()
				c.other.run("room", "accept", c.room, "--display-name", c.other.name)
				admit(c)
			}
		}},
		{line: "{other} declines an invitation of {who} to {room}", weight: 1, uses: "room decline", when: canInviteContact, run: func(c call) {
			if c.who.run("room", "invite", c.room, c.other.id, "--no-wait").ok() {
				c.other.run("pull")
				c.other.run("room", "decline", c.room)
			}
		}},
	}}
}

// otherActions has the commands that manage contacts and settings, and those that only read.
func otherActions() [][]*action {
	hasEnded := func(c call) bool {
		return c.w.events.of(endContact).by(c.who).towards(c.other).any()
	}
	return [][]*action{{
		{line: "{who}$ ace contact block <{other}> --yes", weight: 1, when: haveMet, run: refuseContact},
		{line: "{who}$ ace contact revoke <{other}> --yes", weight: 1, when: haveMet, run: refuseContact},
		{line: "{who}$ ace contact forget <{other}> --yes", weight: 1, when: hasEnded, run: refuseContact},
		{line: "{who}$ ace contact erase <{other}> --yes", weight: 1, when: hasEnded, run: eraseContact},
		{line: "{who}$ ace contact unblock <{other}> --yes", weight: 2, when: hasEnded},
		{line: "{who}$ ace connect <{other}>", weight: 1, when: hasEnded},
		{line: "{who}$ ace contact requests && ace contact accept <{other}>", weight: 1, when: haveMet},
		{line: "{who}$ ace contact reject <{other}>", weight: 1, when: hasEnded},
	}, {
		{line: "{who} pairs with {other}", weight: 2, uses: "pair, join", run: func(c call) {
			if link := joinLink.FindString(c.who.run("pair", c.other.name, "--no-wait", "--yes").out); link != "" {
				c.who.isPaired, c.other.isPaired = true, true
				c.other.run("join", link, "--petname", c.who.name, "--yes", "--no-wait")
				c.who.run("pull")
			}
		}},
		{line: "{who} sends {other} an invitation for a contact", weight: 1, uses: "contact invite, contact import", run: func(c call) {
			if r := c.who.start(&process{args: []string{"contact", "invite", c.other.id, "-o", "-"}, piped: true}); r.ok() {
				c.who.isPaired, c.other.isPaired = true, true
				c.other.run("contact", "import", c.other.writeFile("invitation", r.out))
			}
		}},
		{line: "{who}$ ace contact name <{other}> {other}", weight: 1, when: haveMet},
		{line: "{who}$ ace room mute {room}", weight: 1, when: isMember},
		{line: "{who}$ ace room unmute {room}", weight: 1, when: isMember},
		{line: "{who}$ ace room rename {room} crew && ace room rename crew {room}", weight: 1, when: isMember},
		{line: "{who}$ ace permit renew <{other}>", weight: 1, when: haveMet},
		{line: "{who}$ ace card set --description colleague && ace publish", weight: 1},
	}, {
		{line: "{who}$ ace status && ace inbox && ace room list", weight: 2},
		{line: "{who}$ ace room show {room}", weight: 1, when: isMember},
		{line: "{who}$ ace contact list && ace contact show <{other}> && ace why <{other}>", weight: 1, when: haveMet},
		{line: "{who}$ ace search word && ace thread list && ace audit && ace agent list && ace token list", weight: 1},
		{line: "{who}$ ace maintain", weight: 1},
		{line: "{who}$ ace listen --idle-exit 1s --timeout 200ms", weight: 1, run: func(c call) {
			for _, m := range c.w.messages {
				m.filed[c.who] = true
			}
			c.typeLine()
		}},
		{line: "{who}$ ace doctor --fix", weight: 1},
	}}
}
