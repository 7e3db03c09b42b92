package mcpcmd_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

const unknownID = "0f0f0f0f-0f0f-4f0f-8f0f-0f0f0f0f0f0f"

// conversations is bob's API. He shares the rooms "team" and "vault" with alice, and has a direct
// conversation with her. Each has a text and a file from her, and a text from him.
type conversations struct {
	*clitest.Pair
	owner            apiClient
	alice            string
	text, file, sent map[string]string   // message IDs by the name of the conversation
	posts            map[string][]string // the IDs of the posts in a room, and that of the room
}

func newConversations(t *testing.T) conversations {
	p := clitest.NewPair(t)
	s := conversations{Pair: p, text: map[string]string{}, file: map[string]string{}, sent: map[string]string{}, posts: map[string][]string{}}
	s.alice = p.Must("--as", "alice", "identity", "show", "--jq", ".ace_id")
	alice, bob := stdioAgent(p, "alice", "--allow-admission"), stdioAgent(p, "bob", "--allow-admission")
	for _, name := range []string{"team", "vault"} {
		alice.call("ace_rooms", object{"action": "create", "room": name})
		link := alice.call("ace_rooms", object{"action": "invite", "room": name}).at("link")
		bob.call("ace_network", object{"action": "join", "link": link, "waitSeconds": 55}, "state", "member")
	}
	s.owner = serveAPI(p, "bob")
	for name, to := range map[string][2]string{"team": {"team", "team"}, "vault": {"vault", "vault"}, "direct": {p.Bob, s.alice}} {
		alice.call("ace_send", with(textTo(to[0], "@all in-"+name), "waitSeconds", 55), "state", "delivered")
		p.Must("--as", "alice", "send", to[0], "--file", p.Write("file-"+name, "content-"+name), "--wait")
		s.text[name] = bob.call("ace_inbox", object{"action": "search", "query": "in-" + name}, "messages.#", "1").at("messages.0.messageId")
		s.file[name] = bob.call("ace_inbox", object{"action": "search", "query": "file-" + name}, "messages.#", "1").at("messages.0.messageId")
		s.sent[name] = bob.call("ace_send", with(with(textTo(to[1], "out-"+name), "waitSeconds", 55), "idempotencyKey", name), "state", "delivered").at("messageId")
	}
	for _, name := range []string{"team", "vault"} {
		s.posts[name] = strings.Fields(p.Must("--as", "bob", "room", "read", name, "--jq", ".. | (.post_id? // empty), (.room_id? // empty)"))
		if len(s.posts[name]) < 3 {
			t.Fatalf("%s has the IDs %v", name, s.posts[name])
		}
	}
	return s
}

// confinedClient fails the test if any response has one of the hidden words.
type confinedClient struct {
	apiClient
	hidden []string
}

func (s conversations) confinedTo(t *testing.T, own, typed string, flags ...string) confinedClient {
	secret := s.Must(append([]string{"--as", "bob", "token", "create", own + fmt.Sprint(len(flags)), "--only", typed}, flags...)...)
	c := confinedClient{apiClient: apiClient{t, s.owner.url, secret}}
	for name := range s.text {
		if name != own {
			c.hidden = append(c.hidden, "-"+name, name+"/", `"`+name+`"`, s.text[name], s.file[name], s.sent[name])
			c.hidden = append(c.hidden, s.posts[name]...)
		}
	}
	return c
}

func (c confinedClient) check(text string) {
	c.t.Helper()
	for _, word := range c.hidden {
		if strings.Contains(text, word) {
			c.t.Errorf("a response reveals %s: %s", word, text)
		}
	}
}

func (c confinedClient) request(method, path, body string) (int, string) {
	c.t.Helper()
	response := c.open(method, path, strings.NewReader(body))
	text, err := io.ReadAll(response.Body)
	clitest.Must(c.t, err)
	c.check(string(text))
	return response.StatusCode, string(text)
}

func (c confinedClient) try(tool string, args object) (int, string) {
	c.t.Helper()
	text, _ := json.Marshal(args)
	return c.request("POST", "/v1/tools/"+tool, string(text))
}

// call runs a tool that must have a status, and compares pairs of a path and its value.
func (c confinedClient) call(status int, tool string, args object, want ...string) (r reply) {
	c.t.Helper()
	got, text := c.try(tool, args)
	if clitest.Must(c.t, json.Unmarshal([]byte(text), &r.value)); got != status {
		c.t.Fatalf("%s %v: status %d, want %d: %s", tool, args, got, status, text)
	}
	for i := 0; i < len(want); i += 2 {
		if r.at(want[i]) != want[i+1] {
			c.t.Errorf("%s %v: %s is not %s: %s", tool, args, want[i], want[i+1], text)
		}
	}
	return r
}

// cannotTell checks that the calls for each of the values fail in the same way.
func (c confinedClient) cannotTell(tool string, args func(string) object, values ...string) {
	c.t.Helper()
	status, want := c.try(tool, args(values[0]))
	for _, v := range values[1:] {
		if _, got := c.try(tool, args(v)); got != want || status == http.StatusOK {
			c.t.Errorf("%s %v: got %s, but for %s: %s", tool, args(v), got, values[0], want)
		}
	}
}

// staysInside checks everything that is the same for a room and a peer.
func (s conversations) staysInside(c confinedClient, own, to string, otherNames ...string) {
	c.t.Helper()
	const ok = http.StatusOK
	identity := c.call(ok, "ace_identity", nil, "contactRequests", "0", "pendingMessages", "0", "agents.#", "0")
	conforms(c.t, object{"$ref": "Identity"}, identity.value, "identity")
	c.call(ok, "ace_inbox", nil, "messages.0.messageId", s.text[own], "unread", fmt.Sprint(c.call(ok, "ace_inbox", nil).at("messages.#")))
	c.call(ok, "ace_inbox", object{"unreadOnly": false}, "messages.#", "2")
	c.call(ok, "ace_inbox", object{"action": "search", "query": "in-"}, "messages.#", "1")
	c.call(ok, "ace_inbox", object{"action": "search", "query": "from:" + to + " type:text"}, "messages.#", "1")
	c.call(ok, "ace_inbox", object{"messageId": s.text[own], "from": s.alice}, "messages.#", "1")
	c.call(ok, "ace_inbox", object{"messageId": s.sent[own]}, "messages.#", "1")
	c.call(ok, "ace_outbox", object{"action": "list"}, "messages.#", "1", "messages.0.messageId", s.sent[own])
	c.call(ok, "ace_outbox", object{"action": "retry", "messageId": s.sent[own]}, "state", "delivered")
	cursor := c.call(ok, "ace_inbox", object{"action": "search", "limit": 2}, "messages.#", "2").at("cursor")
	c.call(ok, "ace_inbox", object{"action": "search", "cursor": cursor}, "messages.#", "1")
	c.call(http.StatusBadRequest, "ace_inbox", object{"action": "conversation", "cursor": cursor}, "error.message", "the cursor is not valid: this token was not given that position for this list")
	cursor = c.call(ok, "ace_inbox", object{"action": "conversation", "limit": 2}, "messages.0.messageId", s.text[own]).at("cursor")
	c.call(ok, "ace_inbox", object{"action": "conversation", "cursor": cursor}, "messages.#", "1", "messages.0.messageId", s.sent[own])
	c.call(http.StatusBadRequest, "ace_inbox", object{"cursor": "1"})
	c.call(http.StatusForbidden, "ace_outbox", object{"action": "retry"})
	c.call(http.StatusForbidden, "ace_network", object{"action": "peers"})

	names := append([]string{"nobody", "vault", "vault/alice", "+back", "@bob", s.Bob}, otherNames...)
	c.cannotTell("ace_send", func(v string) object { return textTo(v, "x") }, names...)
	c.cannotTell("ace_ask", func(v string) object { return object{"to": v, "text": "x"} }, names...)
	for _, action := range []string{"read", "conversation", "search"} {
		c.cannotTell("ace_inbox", func(v string) object { return object{"action": action, "from": v} }, names...)
	}
	c.cannotTell("ace_inbox", func(v string) object { return object{"action": "search", "query": "with:" + v} }, names...)
	c.cannotTell("ace_threads", func(v string) object { return object{"peer": v} }, names...)
	c.cannotTell("ace_rooms", func(v string) object { return object{"room": v} }, names...)

	ids := []string{unknownID}
	for name := range s.text {
		if name != own {
			ids = append(ids, s.text[name], s.text[name][:8], s.file[name], s.sent[name], s.sent[name][:8])
			for _, id := range s.posts[name] {
				ids = append(ids, id, id[:8])
			}
		}
	}
	for _, from := range []string{"", s.alice} {
		c.cannotTell("ace_inbox", func(v string) object { return object{"messageId": v, "from": from} }, ids...)
	}
	c.cannotTell("ace_inbox", func(v string) object {
		return object{"action": "ack", "messages": []object{{"from": s.alice, "messageId": v}}}
	}, ids...)
	for _, private := range []bool{false, true} {
		c.cannotTell("ace_send", func(v string) object { return with(with(textTo(to, "x"), "replyTo", v), "private", private) }, ids...)
	}
	for _, action := range []string{"list", "retry", "abandon", "withdraw"} {
		c.cannotTell("ace_outbox", func(v string) object { return object{"action": action, "messageId": v} }, ids...)
	}
	_, missing := c.request("GET", "/v1/files/"+unknownID, "")
	for _, id := range ids {
		if status, text := c.request("GET", "/v1/files/"+id+"?peer="+s.alice, ""); status != http.StatusNotFound || text != missing {
			c.t.Errorf("the download of %s: %d %s", id, status, text)
		}
	}
	if _, text := c.request("GET", "/v1/files/"+s.file[own]+"?peer="+s.alice, ""); text != "content-"+own {
		c.t.Errorf("the own file is %s", text)
	}
	for _, part := range []string{"", "&uploadId=u&offset=0&size=2"} {
		if status, text := c.request("POST", "/v1/files?name=a&to=vault"+part, "x"); status != http.StatusForbidden {
			c.t.Errorf("an upload to another room: %d %s", status, text)
		}
	}

	id, counts := nextNotice(c.apiClient, 0)
	if want := c.call(ok, "ace_inbox", nil).at("unread"); fmt.Sprint(counts["messages"]) != want || counts["contacts"] != 0.0 {
		c.t.Errorf("the notice is %v, but the conversation has %s unhandled messages", counts, want)
	}
	confirmNotice(c.apiClient, id)

	for _, last := range []string{"", "0"} {
		next := c.events(last)
		for event := next(); ; event = next() {
			text, _ := json.Marshal(event)
			c.check(string(text))
			if id, _ := event["id"].(string); id != "" && len(id) < 64 || strings.HasPrefix(event["event"].(string), "contact.") {
				c.t.Errorf("the event tells of other conversations: %s", text)
			}
			if event["event"] == "ready" && (last == "" || identity.at("agent") != "<nil>") || last == "0" && event["messageId"] == s.sent[own] {
				if resumed := c.events(event["id"].(string))("ready"); resumed["resumed"] != true {
					c.t.Errorf("the stream does not resume: %v", resumed)
				}
				break
			}
		}
	}
}

func TestConfinedTokens(t *testing.T) {
	t.Parallel()
	s := newConversations(t)
	const ok = http.StatusOK
	inRoom, direct := s.confinedTo(t, "team", "team"), s.confinedTo(t, "direct", s.alice)
	named := s.confinedTo(t, "team", "team", "--agent", "ci")
	s.staysInside(inRoom, "team", "team", s.alice, "team/alice")
	s.staysInside(direct, "direct", s.alice, "team", "team/alice")
	s.staysInside(named, "team", "team", s.alice)
	for _, id := range strings.Fields(s.Must("--as", "bob", "agent", "list", "--jq", ".[].unhandled[].message_id")) {
		if id != s.text["team"] && id != s.file["team"] {
			t.Errorf("the confined agent has claimed %s", id)
		}
	}

	// The recipient counts as it is after replyTo and private.
	reply := with(textTo(s.alice, "re"), "replyTo", s.text["team"])
	inRoom.call(http.StatusForbidden, "ace_send", with(reply, "private", true))
	inRoom.call(ok, "ace_send", with(reply, "private", false), "room", "team", "acked", "true")
	direct.call(ok, "ace_send", with(textTo(s.alice+"+back", "x"), "idempotencyKey", "vault"), "to", s.alice, "room", "<nil>")
	direct.call(ok, "ace_threads", nil, "threads.#", "0")
	inRoom.call(ok, "ace_rooms", nil, "rooms.#", "1")
	inRoom.call(ok, "ace_rooms", object{"room": "team"}, "members.#", "2")
	inRoom.expect(http.StatusAccepted, "Part", "POST", "/v1/files?name=a&to=team&uploadId=u&size=2&offset=0", "x")
	inRoom.expect(ok, "Outgoing", "POST", "/v1/files?name=a&to=team&uploadId=u&size=2&offset=1", "y")

	own := inRoom.call(ok, "ace_send", textTo("team", "@alice @bob+ci @bob+absent"), "mentions.matched.#", "1", "mentions.unmatched.#", "0").at("postId")
	inRoom.call(ok, "ace_outbox", object{"action": "withdraw", "messageId": own}, "state", "withdrawn")
	if events := inRoom.call(ok, "ace_inbox", object{"action": "conversation"}).at("events"); !strings.Contains(events, own) {
		t.Errorf("the transcript lacks the withdrawal: %s", events)
	}

	// Only a message of its conversation wakes a token.
	for _, to := range []string{"vault", s.Bob} {
		s.Must("--as", "alice", "send", to, "@all later", "--wait=delivered")
	}
	for _, c := range []confinedClient{inRoom, named} {
		if id, counts := nextNotice(c.apiClient, 0); id != nil {
			t.Errorf("another conversation causes the notice %v", counts)
		}
	}
	if _, counts := nextNotice(direct.apiClient, 55); counts["messages"] != 1.0 {
		t.Errorf("the notice of the direct conversation is %v", counts)
	}

	// A private answer to a question in the room is outside the room.
	question := object{"to": "team", "text": "@all ready?", "idempotencyKey": "q", "waitSeconds": 0}
	inRoom.call(ok, "ace_ask", question)
	alice := stdioAgent(s.Pair, "alice")
	asked := alice.call("ace_inbox", object{"action": "search", "query": "ready?", "waitSeconds": 55}).at("messages.0.messageId")
	for _, private := range []bool{true, false} {
		args := with(textTo("team", fmt.Sprint("private ", private)), "replyTo", asked)
		alice.call("ace_send", with(with(args, "private", private), "waitSeconds", 55), "state", "delivered")
	}
	inRoom.call(ok, "ace_ask", with(question, "waitSeconds", 55), "answer.body.message", "private false")

	// The token has the room's ID, not its name.
	s.Must("--as", "bob", "room", "rename", "team", "crew")
	s.Must("--as", "bob", "room", "rename", "vault", "team")
	inRoom.call(http.StatusForbidden, "ace_send", textTo("team", "x"))
	inRoom.call(ok, "ace_send", textTo("crew", "x"), "room", "crew")
	if list := s.Must("--as", "bob", "token", "list"); !strings.Contains(list, "\tcrew\n") || !strings.Contains(list, "\t-\n") {
		t.Errorf("the list does not show the confinement:\n%s", list)
	}

	client := httpAgent(t, s.owner.url+"/mcp", bearer{secret: inRoom.token})
	if list := client.offered(); strings.Contains(list, `"name":"ace_network"`) || strings.Contains(list, `"name":"ace_threads"`) || !strings.Contains(list, `"name":"ace_send"`) {
		t.Errorf("the tool list does not follow the confinement: %s", list)
	}
	if list, err := client.ListTools(t.Context(), nil); err != nil || list.CacheScope != "private" {
		t.Errorf("the tool list may be cached for other tokens: %v", err)
	}
	if refused := s.Must("--as", "bob", "audit", "--event", "token.refused", "--jq", ".[].code"); !strings.Contains(refused, "team0/send") {
		t.Errorf("the audit log has only %s", refused)
	}
	for _, flags := range [][]string{{"--only", ""}, {"--only", "+ci"}, {"--only", "crew", "--scope", "connect"}} {
		s.Says(apperr.ExitUsage, "--only", append([]string{"--as", "bob", "token", "create", "bad"}, flags...)...)
	}
}

func TestConfinedTokenDoesNotSeeTheOwnersRules(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	p := clitest.NewPair(t)
	p.Env["ACE_CONFIG"] = p.Write("policy.toml", `policy.rules = [{ do = "deny" }]`)
	secret := p.Must("--as", "alice", "token", "create", "ci", "--scope", "send", "--only", p.Bob)
	server := p.Launch([]string{"ACE_CONFIG=" + p.Env["ACE_CONFIG"]}, "ace", "--as", "alice", "api", "serve", "--http", "0")
	server.Prints(`\n`)
	c := confinedClient{apiClient{t, strings.TrimSpace(server.Out.String()), secret}, []string{"policy.toml", "rule "}}
	c.call(http.StatusForbidden, "ace_send", textTo(p.Bob, "x"), "error.message", "the owner's policy refuses this message")
}

func TestConfinedTokenDoesNotReadUnapprovedMessages(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := newConversations(t)
	const ok = http.StatusOK
	s.Env["ACE_CONFIG"] = s.Write("policy.toml", `policy.rules = [{ do = "ask" }]`)
	for own, to := range map[string]string{"team": "team", "direct": s.alice} {
		c := s.confinedTo(t, own, to)
		c.hidden = append(c.hidden, "hunter2")
		hold := func(text string) string {
			return s.Try("--as", "bob", "send", to, text, "--jq", ".message_id").Out[:len(unknownID)]
		}
		waiting, denied, abandoned, approved := hold("@hunter2 1"), hold("@hunter2 2"), hold("@hunter2 3"), hold("harmless")
		s.Must("--as", "bob", "outbox", "deny", denied)
		s.Must("--as", "bob", "outbox", "approve", approved, "--yes")
		c.call(ok, "ace_outbox", object{"action": "abandon", "messageId": abandoned})
		for _, id := range []string{waiting, denied, abandoned} {
			c.call(ok, "ace_outbox", object{"action": "list", "messageId": id}, "messages.0.messageId", id)
			c.call(http.StatusBadRequest, "ace_inbox", object{"messageId": id})
			c.try("ace_outbox", object{"action": "retry", "messageId": id})
		}
		c.call(ok, "ace_outbox", object{"action": "list"}, "messages.#", "5", "messages.0.body.message", "harmless")
		c.call(ok, "ace_inbox", object{"action": "search", "query": "hunter"}, "messages.#", "0")
		c.call(ok, "ace_inbox", object{"action": "conversation"}, "messages.#", "4", "messages.3.body.message", "harmless")
		c.try("ace_threads", nil)
		c.try("ace_rooms", object{"action": "list"})
	}
}

func TestOwnersPostReachesAConfinedAgent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := newConversations(t)
	const ok = http.StatusOK
	agent, nameless := s.confinedTo(t, "team", "team", "--agent", "helper"), s.confinedTo(t, "team", "team")
	nameless.hidden = append(nameless.hidden, "+helper/")
	agent.call(ok, "ace_identity", nil)
	s.Must("--as", "bob", "ack", "--all")
	for id, _ := nextNotice(agent.apiClient, 0); id != nil; id, _ = nextNotice(agent.apiClient, 0) {
		confirmNotice(agent.apiClient, id)
	}

	s.Says(apperr.ExitOK, "+helper cannot read", "--as", "bob", "send", "vault", "@bob+helper in-vault")
	if id, counts := nextNotice(agent.apiClient, 0); id != nil {
		t.Errorf("another conversation causes the notice %v", counts)
	}
	s.Must("--as", "bob", "send", "team", "@bob+helper run the tests")
	if _, counts := nextNotice(agent.apiClient, 55); counts["messages"] != 1.0 {
		t.Errorf("the mention causes the notice %v", counts)
	}
	nameless.call(ok, "ace_inbox", nil, "messages.#", "0")
	notice := agent.call(ok, "ace_inbox", nil, "messages.#", "1")
	id, from := notice.at("messages.0.messageId"), notice.at("messages.0.from")
	agent.call(ok, "ace_inbox", object{"messageId": id}, "messages.0.from", from)
	nameless.call(http.StatusBadRequest, "ace_inbox", object{"messageId": id, "from": from})
	reply := with(textTo(from, "they pass"), "replyTo", id)
	agent.call(http.StatusBadRequest, "ace_send", with(reply, "private", true))
	agent.call(ok, "ace_send", with(reply, "private", false), "room", "team", "acked", "true")

	// The owner's answer in the room ends the agent's question.
	question := object{"to": "team", "text": "@bob may I merge?", "idempotencyKey": "q", "waitSeconds": 0}
	s.Must("--as", "bob", "reply", agent.call(ok, "ace_ask", question).at("postId"), "yes")
	answer := agent.call(ok, "ace_ask", with(question, "waitSeconds", 55), "answer.body.message", "yes")
	agent.call(ok, "ace_inbox", object{"action": "ack", "messages": []object{{"messageId": answer.at("answer.messageId"), "from": from}}})
}
