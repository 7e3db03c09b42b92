package mcpcmd_test

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"io"
	"strings"
	"testing"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestRemoteAgentReadsAFile(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	url := serve(p, "0")
	secret := p.Must("--as", "bob", "token", "create", "helper", "--only", "team")
	helper := httpAgent(t, url, bearer{secret: secret})
	file := func(to, name, content string) object {
		p.Must("--as", "alice", "send", to, "--file", p.Write(name, content), "--wait=relayed")
		return object{"action": "file", "messageId": awaitQuestion(p, name)}
	}

	log, text := strings.Repeat("line é\n", 5000), ""
	for args := file("team", "build.log", log); ; {
		part := helper.call("ace_inbox", args)
		if text += part.at("text"); part.at("nextOffset") == "<nil>" {
			break
		}
		args["offset"] = len(text)
	}
	if text != log {
		t.Errorf("the agent has read %d of %d bytes", len(text), len(log))
	}

	helper.call("ace_inbox", file("team", "notes.gif", "GIF89a is a header"), "text", "GIF89a is a header")

	var encoded strings.Builder
	clitest.Must(t, png.Encode(&encoded, image.NewGray(image.Rect(0, 0, 2, 2))))
	picture := encoded.String()
	result, err := helper.CallTool(t.Context(), &sdk.CallToolParams{Name: "ace_inbox", Arguments: file("team", "screen.txt", picture)})
	clitest.Must(t, err)
	if image, ok := result.Content[len(result.Content)-1].(*sdk.ImageContent); !ok || image.MIMEType != "image/png" || !bytes.Equal(image.Data, []byte(picture)) {
		t.Errorf("the image is %+v", result.Content)
	}

	for name, content := range map[string]string{"half.png": picture[:50], "program": "\x00\x01", "large": strings.Repeat("a", 3<<20+1)} {
		r := helper.call("ace_inbox", file("team", name, content), "text", "<nil>")
		got, err := io.ReadAll(apiClient{t, strings.TrimSuffix(url, "/mcp"), secret}.open("GET", r.at("url"), nil).Body)
		if string(got) != content || !strings.Contains(r.at("next"), "GET url") {
			t.Errorf("%s: %v leads to %d bytes: %v", name, r.value, len(got), err)
		}
	}
	helper.refused("ace_inbox", file("team/bob", "private", "secret"), "invalid_argument", "does not name one message")

	if got := helper.InitializeResult().Instructions + helper.offered(); strings.Contains(got, "ace_network") || !strings.Contains(got, "Start with ace_identity") {
		t.Errorf("the agent is told: %s", got)
	}
}

func TestRemoteAgentReadsAFileThatItsIdentityHasPosted(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	url := serve(p, "0")
	secret := p.Must("--as", "bob", "token", "create", "helper", "--only", "team")
	helper := httpAgent(t, url, bearer{secret: secret})
	unconfined := httpAgent(t, url, bearer{secret: p.Must("--as", "bob", "token", "create", "all")})
	direct := httpAgent(t, url, bearer{secret: p.Must("--as", "bob", "token", "create", "direct", "--only", "team/alice")})
	send := func(to, content string) object {
		id := p.Must("--as", "bob", "send", to, "--file", p.Write("build.log", content), "--jq", ".message_id")
		p.Eventually("the file is delivered", func() bool {
			p.Must("--as", "eve", "pull")
			p.Must("--as", "alice", "pull")
			return p.Must("--as", "bob", "file", "show", id, "--jq", ".state") == "delivered"
		})
		return object{"action": "file", "messageId": id}
	}

	posted := send("team", "it failed")
	unconfined.call("ace_inbox", posted, "text", "it failed")
	r := helper.call("ace_inbox", posted, "text", "it failed")
	if got, err := io.ReadAll(apiClient{t, strings.TrimSuffix(url, "/mcp"), secret}.open("GET", r.at("url"), nil).Body); string(got) != "it failed" {
		t.Errorf("%s leads to %q: %v", r.at("url"), got, err)
	}
	direct.refused("ace_inbox", posted, "invalid_argument", "does not name one message")
	unconfined.refused("ace_inbox", send("team/alice", "private"), "invalid_argument", "identity's own")
	helper.refused("ace_inbox", send("team", strings.Repeat("a", 3<<20+1)), "invalid_argument", "at most 3 MiB")

	p.Must("--as", "bob", "room", "withdraw", r.at("messageId"))
	helper.refused("ace_inbox", posted, "invalid_argument", "withdrawn")
}

func TestAnswerToAWithdrawnPostSaysSo(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	url, _ := startAPI(p)
	clients := []apiClient{namedClient(t, p, url, "one", "--only", "team"), namedClient(t, p, url, "two")}
	post := p.Must("--as", "bob", "send", "team", "@alice+one @alice+two deploy", "--jq", ".post_id")
	var ids []any // of the post, and of a notice of it
	for _, c := range clients {
		ids = append(ids, c.tool("ace_inbox", "Inbox", object{"waitSeconds": 55})["messages"].([]any)[0].(object)["messageId"])
	}
	p.Must("--as", "bob", "room", "withdraw", post)
	p.Eventually("alice has the withdrawal", func() bool { return p.Try("--as", "alice", "read", post).Status != apperr.ExitOK })
	for i, c := range clients {
		r := c.expect(400, "Failure", "POST", "/v1/tools/ace_send", fmt.Sprintf(`{"to":"team","type":"text","body":{"message":"done"},"replyTo":%q}`, ids[i]))
		if !strings.Contains(fmt.Sprint(r), "was withdrawn") {
			t.Errorf("agent %d gets %v", i, r)
		}
	}
}

func TestCIJob(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	url, _ := startAPI(p)
	created := p.Try("--as", "alice", "token", "create", "ci", "--scope", "send", "--only", "team/bob", "--only", "team")
	if !strings.Contains(created.Err, "the last --only replaces") {
		t.Errorf("token create: %+v", created)
	}
	ci := apiClient{t, url, strings.TrimSpace(created.Out)}
	for _, rename := range [][]string{{"team", "crew"}, {"crew", "staff"}} {
		p.Must("--as", "alice", "room", "rename", rename[0], rename[1])
		for _, to := range rename {
			ci.tool("ace_send", "Outgoing", textTo(to, "passed"))
		}
	}
	if r := ci.expect(403, "Failure", "POST", "/v1/tools/ace_send", `{"to":"other","type":"text","body":{"message":"a"}}`); strings.Contains(fmt.Sprint(r), "ace_identity") {
		t.Errorf("the hint names a tool that the token lacks: %v", r)
	}
	if r := ci.expect(400, "Failure", "POST", "/v1/tools/ace_send", "{\"to\":\"team\",\"type\":\"text\",\"body\":{\"message\":\"a,\nb\"}}"); !strings.Contains(fmt.Sprint(r), "raw line break") {
		t.Errorf("a raw line break gives %v", r)
	}
}

func TestAskMentionsWhatWasWrittenMeanwhile(t *testing.T) {
	t.Parallel()
	p := clitest.NewRoom(t)
	url, _ := startAPI(p)
	c := namedClient(t, p, url, "deploy")
	for _, way := range [][3]string{{"team/bob", "bob", "team/alice"}, {"team", "bob", "team"}, {"team", "alice", "team"}} {
		question := object{"to": way[0], "text": "may I?", "idempotencyKey": way[1] + way[0], "waitSeconds": 0}
		if r := c.tool("ace_ask", "Question", question); r["meanwhile"] != nil {
			t.Errorf("%v: at first, the result is %v", way, r)
		}
		p.Must("--as", way[1], "send", way[2], "yes", "--wait=relayed")
		p.Eventually("ace_ask mentions the message", func() bool {
			r := c.tool("ace_ask", "Question", question)
			return r["answer"] == nil && r["meanwhile"] != nil && strings.Contains(fmt.Sprint(r["next"]), "has written meanwhile")
		})
	}

	asking := p.Launch(nil, "ace", "--as", "alice", "ask", "team/bob", "ready?", "--timeout", "0")
	id := awaitQuestion(p, "ready")
	p.Must("--as", "bob", "send", "team/alice", "yes")
	asking.EventuallyLogs("the command mentions the message", func() bool { return strings.Contains(asking.Log.String(), "wrote meanwhile") })
	p.Must("--as", "bob", "reply", id, "really")
	if asking.Ends(apperr.ExitOK); asking.Out.String() != "really\n" {
		t.Errorf("the output is %q", asking.Out)
	}
}
