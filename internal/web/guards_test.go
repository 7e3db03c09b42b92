package web

import (
	"go/ast"
	"go/parser"
	"go/token"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	dom "golang.org/x/net/html"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/serve"
	"github.com/ace-toolkit/ace/internal/app/signin"
	apitoken "github.com/ace-toolkit/ace/internal/app/token"
)

// TestGuards has one case for each guard. Each case has a server and a held message of its own.
func TestGuards(t *testing.T) {
	t.Parallel()
	alice, bob := contactsWithFiles(t)
	alice.Restart(holdAgents)
	agent, file := agentOf(t, alice), alice.Identity().SignIns()
	const confidential = "the confidential plan"

	// held returns the form that approves a new message, and a check that the message still waits.
	held := func(t *testing.T, b *browser) (action string, form url.Values, stillWaits func()) {
		out := write(t, agent, "bob", confidential)
		action, form = b.open(signin.HeldPath + out.MessageID).form("Approve")
		return action, form, func() {
			t.Helper()
			if now, err := send.New(alice.Session).Outgoing(t.Context(), out.MessageID); err != nil || now.State != core.StatePendingApproval {
				t.Errorf("the message is %s: %v", now.State, err)
			}
		}
	}

	t.Run("nothing is shown or decided without a session", func(t *testing.T) {
		for _, public := range []string{"", publicURL} {
			b := signedIn(t, alice, public)
			action, form, stillWaits := held(t, b)
			for _, cookie := range []*http.Cookie{nil, {Name: b.cookie.Name, Value: strings.Repeat("0", 64)}} {
				b.cookie = cookie
				for _, path := range []string{"/", "/conversations", "/contacts", "/activity", "/with/" + bob.ACEID(), strings.TrimSuffix(strings.TrimPrefix(action, b.prefix), "/approve")} {
					b.open(path).expect(http.StatusUnauthorized, "ace web link").lacks(confidential, "alice", "bob")
				}
				b.visit(http.MethodPost, action, form).expect(http.StatusUnauthorized)
			}
			stillWaits()
		}
	})
	t.Run("opening a link does not use it", func(t *testing.T) {
		b := newBrowser(t, alice, "")
		link := b.link(0)
		b.send(http.MethodHead, link, nil)
		page := b.get(link)
		if b.cookie != nil {
			t.Fatal("a preview has signed in")
		}
		page.press("Sign in").expect(http.StatusOK, "Waiting")
	})
	t.Run("a link works once", func(t *testing.T) {
		b := newBrowser(t, alice, "")
		link := b.link(0)
		for _, status := range []int{http.StatusOK, http.StatusForbidden} {
			b.cookie = nil
			b.visit(http.MethodPost, link, nil).expect(status)
		}
	})
	t.Run("a link expires after ten minutes", func(t *testing.T) {
		b := newBrowser(t, alice, "")
		b.get(b.link(300)).expect(http.StatusOK)
		b.get(b.link(600)).expect(http.StatusForbidden, "ace web link")
		b.visit(http.MethodPost, b.link(600), nil).expect(http.StatusForbidden)
	})
	t.Run("a link works only at its site", func(t *testing.T) {
		link := strings.TrimPrefix(newBrowser(t, alice, "").link(0), loopback)
		newBrowser(t, alice, publicURL).visit(http.MethodPost, link, nil).expect(http.StatusForbidden)
	})
	t.Run("a token does not sign in", func(t *testing.T) {
		secret, err := alice.App().CreateToken(alice.Identity(), apitoken.Token{Name: "agent", Scopes: apitoken.Scopes(), ExpiresAt: alice.Now() + 3600})
		apptest.Must(t, err)
		b := newBrowser(t, alice, publicURL)
		b.header.Set("Authorization", "Bearer "+secret)
		b.cookie = &http.Cookie{Name: b.server.cookieName(), Value: secret}
		b.get("/").expect(http.StatusUnauthorized)
		b.visit(http.MethodPost, signin.LinkPath+secret, nil).expect(http.StatusForbidden)
	})
	t.Run("the file has no secret", func(t *testing.T) {
		b := signedIn(t, alice, "")
		link := b.link(0)
		text, err := os.ReadFile(filepath.Join(alice.Identity().Store.Dir(), "web.json"))
		apptest.Must(t, err)
		for _, secret := range []string{b.cookie.Value, filepath.Base(b.prefix), filepath.Base(link)} {
			if strings.Contains(string(text), secret) {
				t.Errorf("the file contains %s", secret)
			}
		}
	})
	t.Run("the cookie is HttpOnly", func(t *testing.T) {
		if c := signedIn(t, alice, "").cookie; !c.HttpOnly {
			t.Error(c)
		}
	})
	t.Run("the cookie is SameSite", func(t *testing.T) {
		if c := signedIn(t, alice, "").cookie; c.SameSite != http.SameSiteLaxMode {
			t.Error(c)
		}
	})
	t.Run("the cookie is Secure behind a proxy that replaces the host", func(t *testing.T) {
		b := newBrowser(t, alice, publicURL)
		b.header.Set("Origin", publicURL)
		b.visit(http.MethodPost, loopback+strings.TrimPrefix(b.link(0), publicURL), nil).expect(http.StatusOK, "Waiting")
		if c := b.cookie; !c.Secure || !strings.HasPrefix(c.Name, "__Host-") || c.Path != "/" {
			t.Error(c)
		}
	})
	t.Run("a browser cannot sign in beside the proxy", func(t *testing.T) {
		b := newBrowser(t, alice, publicURL)
		b.header.Set("Origin", loopback)
		b.visit(http.MethodPost, loopback+strings.TrimPrefix(b.link(0), publicURL), nil).expect(http.StatusForbidden, publicURL)
	})
	t.Run("on loopback the cookie has a secret path", func(t *testing.T) {
		first, second := signedIn(t, alice, ""), signedIn(t, alice, "")
		if len(first.cookie.Path) < 32 || first.cookie.Path == second.cookie.Path {
			t.Fatalf("two sessions have the paths %s and %s", first.cookie.Path, second.cookie.Path)
		}
		first.get("/").expect(http.StatusUnauthorized)
		first.get(second.prefix + "/").expect(http.StatusUnauthorized)
	})
	t.Run("a cookie from another port does not end the session", func(t *testing.T) {
		b := signedIn(t, alice, "")
		b.header.Set("Cookie", b.cookie.Name+"=other")
		b.open("/").expect(http.StatusOK)
	})
	t.Run("a public URL needs a host name of its own", func(t *testing.T) {
		address, _ := serve.ParseAddress(DefaultAddress)
		for typed, hint := range map[string]string{
			publicURL: "", publicURL + ":8443/": "", publicURL + "/ace": "without a path",
			"https://localhost:8443": "DNS name", "https://ace.localhost": "DNS name", "https://192.0.2.1": "Tailscale", "http://192.0.2.1:8766": "Tailscale", "https://[::1]:8443": "DNS name",
		} {
			public, err := serve.ParsePublicURL(typed)
			if err == nil {
				err = CheckAddresses(address, public)
			}
			if (err == nil) != (hint == "") || err != nil && !strings.Contains(apperr.HintFor(err, apperr.Report{}), hint) {
				t.Errorf("%s: %v; want the hint %q", typed, err, hint)
			}
		}
	})
	t.Run("a session expires", func(t *testing.T) {
		b, then := newBrowser(t, alice, publicURL), alice.Now()-signin.SessionSeconds
		c, err := file.SignIn(b.server.site, filepath.Base(b.link(signin.SessionSeconds)), "", then)
		apptest.Must(t, err)
		b.cookie = &http.Cookie{Name: b.server.cookieName(), Value: c.Cookie}
		b.get("/").expect(http.StatusUnauthorized)
	})
	t.Run("signing out ends only that session", func(t *testing.T) {
		b, other := signedIn(t, alice, publicURL), signedIn(t, alice, publicURL)
		kept := b.cookie
		b.open("/").press("Sign out").expect(http.StatusUnauthorized)
		b.cookie = kept
		b.open("/").expect(http.StatusUnauthorized)
		other.open("/").expect(http.StatusOK)
	})
	t.Run("another host name is refused", func(t *testing.T) {
		for _, public := range []string{"", publicURL} {
			b := signedIn(t, alice, public)
			b.get("http://rebound.example:8766"+b.prefix+"/").expect(http.StatusForbidden, "--public-url").lacks(confidential)
		}
	})
	t.Run("a form of another site is refused", func(t *testing.T) {
		b := signedIn(t, alice, "")
		action, form, stillWaits := held(t, b)
		for _, header := range []http.Header{
			{"Sec-Fetch-Site": {"cross-site"}}, {"Sec-Fetch-Site": {"same-site"}}, {"Origin": {"http://127.0.0.1:3000"}}, {"Origin": {"null"}},
		} {
			b.header = header
			b.visit(http.MethodPost, action, form).expect(http.StatusForbidden, "another site")
			b.visit(http.MethodPost, b.link(0), nil).expect(http.StatusForbidden, "another site")
		}
		stillWaits()
	})
	t.Run("no GET decides", func(t *testing.T) {
		b := signedIn(t, alice, "")
		action, form, stillWaits := held(t, b)
		for _, verb := range []string{"approve", "correct", "deny"} {
			b.get(strings.Replace(action, "approve", verb, 1) + "?text=other&" + form.Encode()).expect(http.StatusNotFound)
		}
		for _, path := range []string{"/sign-out", "/requests/x/accept", "/requests/x/reject", "/invitations/x/y/accept", "/invitations/x/y/decline",
			"/quarantine/1/release", "/quarantine/1/delete", "/packets/1/delete"} {
			b.open(path).expect(http.StatusNotFound) // the page of a decision would find nothing that waits
		}
		stillWaits()
	})
	for header, parts := range map[string][]string{
		"Content-Security-Policy": {"default-src 'none'", "frame-ancestors 'none'", "form-action 'self'", "base-uri 'none'", "script-src 'sha256-"},
		"Referrer-Policy":         {"same-origin"},
		"X-Content-Type-Options":  {"nosniff"},
		"Cache-Control":           {"no-store", "no-transform"},
	} {
		t.Run("every response has "+header, func(t *testing.T) {
			b := signedIn(t, alice, "")
			for _, target := range []string{b.prefix + "/", "/", b.link(0), "http://rebound.example/"} {
				value := b.send(http.MethodGet, target, nil).Header().Get(header)
				for _, part := range parts {
					if !strings.Contains(value, part) || strings.Contains(value, "unsafe") {
						t.Errorf("%s: %q, want %s", target, value, part)
					}
				}
			}
		})
	}
	t.Run("an approval names its content", func(t *testing.T) {
		b := signedIn(t, alice, "")
		action, _, stillWaits := held(t, b)
		_, other := b.open(signin.HeldPath + write(t, agent, "bob", "harmless").MessageID).form("Approve with this text")
		for _, form := range []url.Values{other, {"text": {"other"}}} {
			b.visit(http.MethodPost, action, form).expect(http.StatusConflict, "has changed")
			b.visit(http.MethodPost, strings.Replace(action, "approve", "correct", 1), form).expect(http.StatusConflict, "has changed")
		}
		stillWaits()
	})
	t.Run("a form has a size limit", func(t *testing.T) {
		b := signedIn(t, alice, "")
		action, form, stillWaits := held(t, b)
		form.Set("padding", strings.Repeat("x", maxFormBytes))
		b.visit(http.MethodPost, action, form).expect(http.StatusRequestEntityTooLarge, "shorten")
		stillWaits()
	})
	t.Run("markup stays text", func(t *testing.T) {
		const attack = `"'></textarea></title><img src=x onerror=alert(1)>`
		b := signedIn(t, alice, "")
		body, _ := send.TextBody(attack + "\u202e")
		_, err := send.New(bob.Session).Send(t.Context(), send.Request{To: alice.ACEID(), ThreadID: attack, Body: body})
		apptest.Must(t, err)
		alice.Receive()
		list := b.open("/conversations")
		for _, page := range []*shown{list, list.follow("bob #"), b.open(signin.HeldPath + write(t, agent, "bob", attack+"\u202e").MessageID)} {
			page.expect(http.StatusOK, attack+`\u202e`)
			if len(elements(page.root, "img")) > 0 || !strings.Contains(textOf(elements(page.root, "blockquote", "q")[0]), attack) {
				t.Errorf("%s has markup, or does not set the text apart: %s", page.url, page.response.Body)
			}
		}
	})
	t.Run("a file is an attachment", func(t *testing.T) {
		const content = "<html><script>alert(1)</script>"
		staged, err := files.Of(bob.Session).Stage(t.Context(), "page.html", "", strings.NewReader(content))
		apptest.Must(t, err)
		defer staged.Close()
		_, err = send.New(bob.Session).Send(t.Context(), send.Request{To: alice.ACEID(), File: staged})
		apptest.Must(t, err)
		alice.Receive()
		w := signedIn(t, alice, "").open("/with/" + bob.ACEID()).follow("Download").response
		if h := w.Header(); w.Body.String() != content || h.Get("Content-Type") != "application/octet-stream" || h.Get("Content-Disposition") != "attachment; filename=page.html" {
			t.Errorf("got %v %q", h, w.Body)
		}
	})
}

func TestOnlyConstantsAreMarkup(t *testing.T) {
	t.Parallel()
	names, err := filepath.Glob("*.go")
	apptest.Must(t, err)
	for _, name := range names {
		set := token.NewFileSet()
		f, err := parser.ParseFile(set, name, nil, 0)
		apptest.Must(t, err)
		ast.Inspect(f, func(n ast.Node) bool {
			var id *ast.Ident
			switch n := n.(type) {
			case *ast.CallExpr:
				id, _ = n.Fun.(*ast.Ident)
			case *ast.CompositeLit:
				if len(n.Elts) > 0 {
					id, _ = n.Type.(*ast.Ident)
				}
			}
			if id != nil && (id.Name == "markup" || id.Name == "fragment") {
				t.Errorf("%s: a value becomes markup without escaping", set.Position(id.Pos()))
			}
			return true
		})
	}
}

func FuzzTextStaysText(f *testing.F) {
	for _, seed := range []string{`"><b>`, "</textarea><b>", "{}", "&lt;\x00\xff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		b := build(`<p title="{}">{}</p><textarea>{}</textarea>`, text, text, text)
		root, err := dom.Parse(strings.NewReader(string(b.html)))
		apptest.Must(t, err)
		count := 0
		for n := range root.Descendants() {
			if n.Type != dom.TextNode {
				count += 1 + len(n.Attr)
			}
		}
		if count != 6 { // html, head, body, p, title and textarea
			t.Errorf("%q changes the structure: %s", text, b.html)
		}
	})
}
