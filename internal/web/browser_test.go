package web

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	dom "golang.org/x/net/html"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/serve"
)

func TestMain(m *testing.M) { apptest.Main(m) }

const (
	loopback  = "http://" + DefaultAddress
	publicURL = "https://ace.example"
	// holdAgents makes every message of an agent wait for approval.
	holdAgents = `policy = { rules = [{ direction = "out", by = "agent", do = "ask" }] }`
)

// browser calls a server directly. It keeps one cookie and sends it with every request.
type browser struct {
	t      testing.TB
	server *Server
	cookie *http.Cookie
	prefix string
	header http.Header
}

// newBrowser returns a browser that has not signed in. public may be "".
func newBrowser(t testing.TB, u *apptest.User, public string) *browser {
	t.Helper()
	address, err := serve.ParseAddress(DefaultAddress)
	apptest.Must(t, err)
	var proxy serve.PublicURL
	if public != "" {
		proxy, err = serve.ParsePublicURL(public)
		apptest.Must(t, err)
	}
	server, err := New(u.App(), u.Identity(), address, proxy)
	apptest.Must(t, err)
	t.Cleanup(server.Attach(u.Session))
	return &browser{t: t, server: server, header: http.Header{}}
}

func signedIn(t testing.TB, u *apptest.User, public string) *browser {
	t.Helper()
	b := newBrowser(t, u, public)
	b.get(b.link(0)).press("Sign in").expect(http.StatusOK, "Waiting")
	return b
}

// link returns a sign-in link that was made some seconds ago.
func (b *browser) link(age int64) string {
	b.t.Helper()
	link, _, err := b.server.identity.SignIns().CreateLink(b.server.site, b.server.app.Now()-age)
	apptest.Must(b.t, err)
	return link
}

// send makes one request. target is a URL, or a path at the server's site.
func (b *browser) send(method, target string, form url.Values) *httptest.ResponseRecorder {
	if target, _, _ = strings.Cut(target, "#"); strings.HasPrefix(target, "/") {
		target = b.server.site.Origin + target
	}
	r := httptest.NewRequest(method, target, strings.NewReader(form.Encode()))
	r.Header = b.header.Clone()
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if b.cookie != nil {
		r.AddCookie(b.cookie)
	}
	w := httptest.NewRecorder()
	b.server.ServeHTTP(w, r)
	for _, c := range w.Result().Cookies() {
		b.cookie, b.prefix = c, strings.TrimSuffix(c.Path, "/")
	}
	return w
}

// visit makes a request and follows a redirection.
func (b *browser) visit(method, target string, form url.Values) *shown {
	b.t.Helper()
	w := b.send(method, target, form)
	if w.Code == http.StatusSeeOther {
		return b.get(w.Header().Get("Location"))
	} else if w.Code == http.StatusTemporaryRedirect {
		return b.visit(method, w.Header().Get("Location"), form)
	}
	root, err := dom.Parse(strings.NewReader(w.Body.String()))
	apptest.Must(b.t, err)
	return &shown{b, target, w, root}
}

func (b *browser) get(target string) *shown {
	b.t.Helper()
	return b.visit(http.MethodGet, target, nil)
}

// open gets a page of the session.
func (b *browser) open(path string) *shown {
	b.t.Helper()
	return b.get(b.prefix + path)
}

// shown is a loaded page.
type shown struct {
	*browser
	url      string
	response *httptest.ResponseRecorder
	root     *dom.Node
}

func textOf(n *dom.Node) string {
	var b strings.Builder
	for d := range n.Descendants() {
		if d.Type == dom.TextNode && d.Parent.Data != "style" && d.Parent.Data != "script" {
			b.WriteString(d.Data)
		}
	}
	return b.String()
}

func attribute(n *dom.Node, key string) string {
	if i := slices.IndexFunc(n.Attr, func(a dom.Attribute) bool { return a.Key == key }); i >= 0 {
		return n.Attr[i].Val
	}
	return ""
}

func elements(root *dom.Node, tags ...string) (list []*dom.Node) {
	for n := range root.Descendants() {
		if n.Type == dom.ElementNode && slices.Contains(tags, n.Data) {
			list = append(list, n)
		}
	}
	return list
}

func (p *shown) expect(status int, texts ...string) *shown {
	p.t.Helper()
	all := textOf(p.root)
	if p.response.Code != status || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) }) {
		p.t.Fatalf("%s has status %d, want %d with %q:\n%.3000s", p.url, p.response.Code, status, texts, all)
	}
	return p
}

func (p *shown) lacks(texts ...string) *shown {
	p.t.Helper()
	for _, text := range texts {
		if all := textOf(p.root); strings.Contains(all, text) {
			p.t.Errorf("%s shows %q:\n%.3000s", p.url, text, all)
		}
	}
	return p
}

// find returns the first element whose text starts with label.
func (p *shown) find(tag, label string) *dom.Node {
	p.t.Helper()
	for _, n := range elements(p.root, tag) {
		if strings.HasPrefix(textOf(n), label) {
			return n
		}
	}
	p.t.Fatalf("%s has no %s %q:\n%.3000s", p.url, tag, label, textOf(p.root))
	return nil
}

func (p *shown) follow(label string) *shown {
	p.t.Helper()
	return p.get(attribute(p.find("a", label), "href"))
}

// decide presses a button, expects its outcome and returns to Waiting.
func (p *shown) decide(button, outcome string, typed ...string) *shown {
	p.t.Helper()
	return p.press(button, typed...).expect(http.StatusOK, outcome).follow("Back to Waiting")
}

// form returns what a button would post. typed has names and values in turn.
func (p *shown) form(button string, typed ...string) (action string, values url.Values) {
	p.t.Helper()
	n := p.find("button", button)
	values = url.Values{}
	if name := attribute(n, "name"); name != "" {
		values.Set(name, attribute(n, "value"))
	}
	for action = attribute(n, "formaction"); n.Data != "form"; {
		n = n.Parent
	}
	if action == "" {
		action = attribute(n, "action")
	}
	if action == "" {
		action = p.url
	}
	for _, field := range elements(n, "input", "textarea") {
		values.Add(attribute(field, "name"), attribute(field, "value")+textOf(field))
	}
	for i := 0; i < len(typed); i += 2 {
		values.Set(typed[i], typed[i+1])
	}
	return action, values
}

func (p *shown) press(button string, typed ...string) *shown {
	p.t.Helper()
	action, values := p.form(button, typed...)
	return p.visit(http.MethodPost, action, values)
}

// write sends a text to a typed recipient.
func write(t testing.TB, s *app.Session, to, text string) core.Outgoing {
	t.Helper()
	id, err := peers.Of(s).ResolveRecipient(t.Context(), to)
	apptest.Must(t, err)
	body, err := send.TextBody(text)
	apptest.Must(t, err)
	out, err := send.New(s).Send(t.Context(), send.Request{To: id, Body: body})
	apptest.Must(t, err)
	return out
}

// agentOf returns a second session of a user, whose messages are an agent's.
func agentOf(t testing.TB, u *apptest.User) *app.Session {
	t.Helper()
	s, err := u.App().Open(t.Context(), u.Identity().Name, app.Online)
	apptest.Must(t, err)
	t.Cleanup(s.Close)
	s.ServeAgent()
	return s
}

// contactsWithFiles is [apptest.Contacts] with the profile for files.
func contactsWithFiles(t *testing.T) (alice, bob *apptest.User) {
	t.Helper()
	relay, _ := apptest.StartRelay(t)
	alice, bob = apptest.NewUser(t, relay, "alice"), apptest.NewUser(t, relay, "bob")
	for _, u := range []*apptest.User{alice, bob} {
		apptest.Must(t, u.App().ChangeSettings(u.Identity(), func(s *config.Settings) error {
			s.Profiles = append(s.Profiles, file.ID)
			return nil
		}))
		u.Restart("")
		_, err := u.Publish(t.Context(), core.PublishOptions{})
		apptest.Must(t, err)
	}
	alice.Connect(bob)
	return alice, bob
}

// settle waits for the attempts that the pages have started.
func (b *browser) settle() { b.server.attached.users.Wait() }
