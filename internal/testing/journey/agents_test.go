package journey

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Each person can have two agents.
const (
	localAgent  = "helper" // runs ace mcp, or commands with ACE_AGENT
	remoteAgent = "remote" // uses the API with a token that is confined to the room team
)

func agentActions() [][]*action {
	recipientHasAgent := func(c call) bool { return c.other.machine.agentSince[c.args["{agent}"]] > 0 }
	hasAgent := func(c call) bool { return c.who.machine.agentSince[c.args["{agent}"]] > 0 }
	isRunning := func(c call) bool { return c.who.machine.api != nil }
	isHeld := func(c call) bool { return c.earlier.held && !isReceived(c) }
	agentPosts := func(c call) {
		c.who.machine.noteAgent(localAgent, c.w.step)
		c.who.write(c.newMessage(), true, func() bool {
			_, ok := c.who.callTool(localAgent, "ace_send", textTo(c.room, c.args["{new}"]))
			return ok
		})
	}
	return [][]*action{{
		{line: "the agent {agent} of {who} reads its mail", weight: 6, uses: "mcp, api serve, token create",
			when: func(c call) bool { return c.who.seat("team").admitted }, run: func(c call) { c.who.agentReads(c.args["{agent}"]) }},
		{line: "the agent remote of {who} stops", weight: 1, when: isRunning, run: func(c call) { c.who.stopAPI() }},
		{line: "the agent remote of {who} posts {new}", weight: 2, when: isRunning, run: func(c call) {
			c.room = "team"
			c.who.write(c.newMessage(), true, func() bool {
				_, ok := c.who.callTool(remoteAgent, "ace_send", textTo("team", c.args["{new}"]))
				return ok
			})
		}},
		{line: "{who}$ ace send +{agent} {new}", weight: 3, when: hasAgent, run: func(c call) { c.other = c.who; send(c) }},
		{line: "{who}$ ace send team/{other}+{agent} {new}", weight: 2, when: func(c call) bool { return haveMet(c) && recipientHasAgent(c) }, run: send},
		{line: `{who}$ ace send {room} "{new} @{other}+{agent}"`, weight: 3, when: func(c call) bool { return bothAreMembers(c) && recipientHasAgent(c) }, run: send},
		{line: `{who}$ ace send {room} "{new} @{other}"`, weight: 1, when: bothAreMembers, run: send},
		{line: `{who}$ ace send {room} "{new} @all"`, weight: 1, when: isMember, run: func(c call) {
			m := c.newMessage()
			m.wakesAll = true
			c.who.write(m, false, c.typeLine)
		}},
		{line: "{who}$ ace wait news --agent helper --timeout 200ms", weight: 1, when: func(c call) bool { return c.who.machine.agentSince[localAgent] > 0 }, run: waitForNews},
		{line: "{who}$ ace config set rooms.wake_on_all [] && ace config unset rooms.wake_on_all", weight: 1},
		{line: "{who}$ ace agent forget helper --yes", weight: 1, when: func(c call) bool { return c.who.machine.agentSince[localAgent] > 0 }, run: func(c call) {
			if c.typeLine() {
				delete(c.who.machine.agentSince, localAgent)
			}
		}},
	}, {
		{line: "{who} holds the messages of agents for approval", weight: 4, uses: "config set", when: func(c call) bool { return !c.who.machine.holdsAgents }, run: func(c call) {
			c.who.machine.holdsAgents = true
			c.who.writePolicy()
		}},
		{line: "the agent helper of {who} posts {new} to {room}", weight: 2, when: isMember, run: agentPosts},
		{line: "{who}$ ACE_AGENT=helper ace send {room} {new}", weight: 6, when: func(c call) bool { return isMember(c) && c.who.machine.holdsAgents }, run: func(c call) {
			c.who.write(c.newMessage(), true, c.typeLine)
		}},
		{line: "{who}$ ace outbox approve <{word}> --yes", weight: 4, when: isHeld, run: approve},
		{line: "{who} approves {word} on the page", weight: 4, when: isHeld, run: func(c call) { c.who.approveOnPage(c.earlier) }},
		{line: "{who}$ ace outbox deny <{word}> --yes", weight: 2, when: isHeld},
	}, {
		{line: "{who} quarantines the messages of {other}", weight: 1, when: func(c call) bool { return haveMet(c) && c.who.machine.quarantines[c.other] == 0 }, run: func(c call) {
			c.who.machine.quarantines[c.other] = c.w.step
			c.who.writePolicy()
			c.w.note(event{cause: quarantine, who: c.who, other: c.other})
		}},
		{line: "{who} reads and drops the quarantine", weight: 1, uses: "quarantine show, quarantine drop", when: func(c call) bool { return len(c.who.machine.quarantines) > 0 }, run: func(c call) {
			for _, number := range c.who.quarantined() {
				for _, word := range words(c.who.run("quarantine", "show", number).out) {
					c.w.message(word).deleted[c.who] = true
				}
				c.who.run("quarantine", "drop", number, "--yes")
			}
		}},
		{line: "{who} ends the quarantine", weight: 1, uses: "quarantine list, quarantine release", when: func(c call) bool { return len(c.who.machine.quarantines) > 0 },
			run: func(c call) { c.who.releaseQuarantine() }},
	}}
}

func textTo(to, text string) string {
	return fmt.Sprintf(`{"to": %q, "type": "text", "body": {"message": %q}}`, to, text)
}

// approve approves a message for the recipients that ace outbox show lists.
func approve(c call) {
	shown := map[*person]bool{}
	for to, sent := range c.who.showCopies(c.earlier) {
		shown[to] = sent.state != "skipped"
	}
	c.typeLine() // it fails if no relay is reachable, although the message is then queued
	c.who.noteApproval(c.earlier, shown)
}

// releaseQuarantine removes the rules for incoming messages, and releases all that they have kept.
func (p *person) releaseQuarantine() {
	if !p.w.events.of(quarantine).by(p).any() {
		return
	}
	clear(p.machine.quarantines)
	p.writePolicy()
	for _, number := range p.quarantined() {
		p.run("quarantine", "release", number)
	}
}

// quarantined returns the numbers of the entries in the quarantine.
func (p *person) quarantined() (numbers []string) {
	for _, kept := range query[[]struct{ Number json.Number }](p, "quarantine", "list") {
		numbers = append(numbers, string(kept.Number))
	}
	return numbers
}

func (m *machine) noteAgent(name string, step int) {
	if m.agentSince[name] == 0 {
		m.agentSince[name] = step
	}
}

// mayWake reports whether a message is for an agent of a person.
func (m *message) mayWake(p *person, agent string) bool {
	if !m.wakesAll && m.to != p && m.wakes != p {
		return false
	}
	since := p.machine.agentSince[m.agent]
	isForKnownAgent := since > 0 && since < m.step
	return !isForKnownAgent || m.agent == agent
}

// agentReads starts an agent if necessary, and lets it read its unhandled messages.
func (p *person) agentReads(agent string) {
	text, ok := p.callTool(agent, "ace_inbox", `{"action": "read", "limit": 50, "maxBytes": 500000}`)
	if !ok {
		return
	}
	p.machine.noteAgent(agent, p.w.step)
	for _, word := range words(text) {
		m := p.w.message(word)
		m.readBy[p.name+"+"+agent] = true
		if !m.mayWake(p, agent) {
			p.w.report("agents", "an agent gets a message that is not for it", "the agent %s of %s gets %s", agent, p, word)
		}
	}
	if agent == remoteAgent { // the token may see nothing outside its room
		p.callTool(agent, "ace_inbox", `{"action": "search", "query": "word in:all", "limit": 50, "maxBytes": 500000}`)
		p.callTool(agent, "ace_outbox", `{"action": "list"}`)
	}
}

var newMessages = regexp.MustCompile(`\d+ new message`)

func waitForNews(c call) {
	r := c.who.start(&process{args: []string{"wait", "news", "--agent", localAgent, "--timeout", "200ms"}, piped: true})
	hasMail := slices.ContainsFunc(c.w.messages, func(m *message) bool { return m.mayWake(c.who, localAgent) })
	if hasMail || !newMessages.MatchString(r.out) {
		return
	}

	unhandled := query[[]struct{ Type string }](c.who, "inbox", "list", "--unread", "--limit", "0")
	for _, m := range unhandled {
		if strings.Contains(m.Type, ":revoke") {
			c.w.excuse(wokenByRevocation, c.who, localAgent)
			return
		}
	}
	c.w.report("agents", "an agent is woken without mail", "%s: %s", c.who, r.out)
}

// checkAgentsGotTheirMail lets each agent with unread mail run once more.
func (w *world) checkAgentsGotTheirMail() {
	defer w.stopServers()
	for _, m := range w.messages {
		p := m.to
		if p == nil {
			p = m.wakes
		}
		if m.agent == "" || m.withdrawer != nil || m.filed[p] || m.readBy[p.name+"+"+m.agent] {
			continue
		}
		if since := p.machine.agentSince[m.agent]; since == 0 || since > m.step {
			continue // another agent may have claimed it
		}
		if _, found := p.find(m.word); !found {
			continue // the promise of arrival covers it
		}
		p.agentReads(m.agent)
		cannotRead := regexp.MustCompile(`(?i)\b` + m.agent + `\b.*(cannot|confined)|(cannot|confined).*\b` + m.agent + `\b`)
		isOutsideToken := m.agent == remoteAgent && m.room != "team"
		switch {
		case m.readBy[p.name+"+"+m.agent]:
		case isOutsideToken && p.wasTold(m.step, cannotRead, "status", "agent list", "doctor"):
			w.excuse(agentConfined, p, m.word)
		default:
			w.report("agents", "mail does not reach its agent, and the owner is not told", "%s for the agent %s of %s", m.word, m.agent, p)
		}
	}
}

// callTool calls a tool as an agent, and returns the JSON of its result.
func (p *person) callTool(agent, tool, arguments string) (text string, ok bool) {
	if agent != remoteAgent {
		return p.callMCP(agent, tool, arguments)
	}
	m := p.machine
	if m.token == "" {
		m.token = p.createToken(remoteAgent, "--agent", remoteAgent, "--only", "team")
	}
	if m.token == "" || !p.startAPI() {
		return "", false
	}
	text, ok = p.callAPI(m.token, tool, arguments)
	for _, word := range words(text) {
		if seen := p.w.message(word); (seen.room != "team" || seen.held) && !strings.Contains(arguments, word) {
			p.w.report("secrecy", "a confined token sees a held message or another conversation", "%s of %s shows %s", tool, p, word)
		}
	}
	return text, ok
}
