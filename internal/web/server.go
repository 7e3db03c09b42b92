// Package web is the owner's page: a front end for a phone's browser that decides what waits,
// and reads and writes conversations. Every guard and every action works with forms alone;
// page.js adds drafts, live updates and local times.
//
// [Server.ServeHTTP] applies every guard before a page runs. The pages get their rules from
// the packages under internal/app.
package web

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/serve"
	"github.com/ace-toolkit/ace/internal/app/signin"
)

// DefaultAddress is where ace web listens by default.
const DefaultAddress = "127.0.0.1:8766"

// maxFormBytes limits a form. It fits the longest text, even if each of its characters has four
// bytes that are all percent-encoded. The forms with a text are multipart, so that they stay
// below the default limit of nginx, which is 1 MiB.
const maxFormBytes = 12*maxTextLength + 64<<10

// maxTextLength is the number of characters that the schema of a text allows.
const maxTextLength = 262144

//go:embed style.css
var style markup

//go:embed page.js
var script markup

// Server serves the page of one identity. It says that the identity is locked until
// [Server.Attach] gives it a session.
type Server struct {
	app      *app.App
	identity *app.Identity
	public   serve.PublicURL
	site     signin.Site
	policy   string // the content security policy
	origins  *http.CrossOriginProtection
	pages    *http.ServeMux

	mu       sync.Mutex
	attached *attachment // nil while the identity is locked

	signInMu sync.Mutex
	recent   map[string]recentSignIn // see [request.useLink]
}

// attachment is an open identity with the work that uses it.
type attachment struct {
	session *app.Session
	ctx     context.Context // is cancelled when the session is detached
	users   sync.WaitGroup
}

// CheckAddresses fails unless a browser can use a session safely at these addresses.
func CheckAddresses(address serve.Address, public serve.PublicURL) error {
	if public.IsZero() {
		if address.URL("") == "" {
			return apperr.SetHint(apperr.Usagef("a browser cannot open a Unix socket"), "add --public-url with the address of your proxy, or use --http %s", DefaultAddress)
		}
		return nil
	}
	u, err := url.Parse(public.Origin())
	if err != nil {
		return app.AsUsage(err)
	}
	host := "." + strings.TrimSuffix(u.Hostname(), ".")
	shared := apperr.Usagef("--public-url needs a host name of its own, because the other pages of a host can use its session")
	if _, notIP := netip.ParseAddr(u.Hostname()); notIP == nil || strings.HasSuffix(host, ".localhost") {
		return apperr.SetHint(shared, "use a DNS name such as https://ace.example.com, not localhost or an IP address; %s; for a browser on this machine, leave out --public-url", serve.TailscaleHint)
	}
	if strings.Trim(public.Path(), "/") != "" {
		return apperr.SetHint(shared, "use an address without a path, such as https://ace.example.com")
	}
	return nil
}

// New returns a server for addresses that have passed [CheckAddresses]. public may be zero.
func New(a *app.App, id *app.Identity, address serve.Address, public serve.PublicURL) (*Server, error) {
	allow := func(inline markup) string {
		digest := sha256.Sum256([]byte(inline))
		return "'sha256-" + base64.StdEncoding.EncodeToString(digest[:]) + "'"
	}
	s := &Server{
		app: a, identity: id, public: public, site: signin.Site{Origin: address.URL("")}, origins: http.NewCrossOriginProtection(),
		policy: "default-src 'none'; style-src " + allow(style) + "; script-src " + allow(script) +
			"; img-src 'self'; connect-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'",
		pages: routes(), recent: map[string]recentSignIn{},
	}
	if public.IsZero() {
		return s, nil
	}
	s.site = signin.Site{Origin: public.Origin(), Public: true}
	return s, s.origins.AddTrustedOrigin(s.site.Origin) // a proxy may replace the Host header
}

// routes returns the pages that need a session and an open identity. Only a POST decides.
func routes() *http.ServeMux {
	mux := http.NewServeMux()
	for pattern, page := range map[string]func(*request) error{
		"GET /{$}":                                 (*request).showWaiting,
		"GET " + signin.HeldPath + "{id}":          (*request).showHeld,
		"POST " + signin.HeldPath + "{id}/approve": (*request).approve,
		"POST " + signin.HeldPath + "{id}/correct": (*request).correct,
		"POST " + signin.HeldPath + "{id}/deny":    (*request).deny,
		"POST /requests/{peer}/accept":             (*request).acceptRequest,
		"POST /requests/{peer}/reject":             (*request).rejectRequest,
		"POST /invitations/{room}/{peer}/accept":   (*request).acceptInvitation,
		"POST /invitations/{room}/{peer}/decline":  (*request).declineInvitation,
		"POST /quarantine/{number}/release":        (*request).releaseWithheld,
		"POST /quarantine/{number}/delete":         (*request).deleteWithheld,
		"POST /packets/{number}/delete":            (*request).deletePacket,
		"GET /conversations":                       (*request).showConversations,
		"GET /contacts":                            (*request).showContacts,
		"GET /with/{peer...}":                      (*request).showTranscript,
		"POST /with/{peer...}":                     (*request).write,
		"GET /files/{peer}/{id}":                   (*request).download,
		"GET /images/{id}":                         (*request).showImage,
		"GET " + decidedPath + "{outcome}":         (*request).showOutcome,
		"POST " + seenPath:                         (*request).markSeen,
		"GET /activity":                            (*request).showActivity,
		"/":                                        func(*request) error { return errNoPage() },
	} {
		mux.HandleFunc(pattern, func(_ http.ResponseWriter, matched *http.Request) {
			r := matched.Context().Value(requestKey{}).(*request)
			r.Request = matched
			r.fail(page(r))
		})
	}
	return mux
}

// Site returns where a browser reaches the server.
func (s *Server) Site() signin.Site { return s.site }

// Serve answers requests on l until ctx is cancelled, and closes l.
func (s *Server) Serve(ctx context.Context, l net.Listener) error { return serve.Run(ctx, l, s) }

// Attach lets the pages use a session. detach cancels the work that uses it, and waits for that.
func (s *Server) Attach(session *app.Session) (detach func()) {
	ctx, cancel := context.WithCancel(context.Background())
	a := &attachment{session: session, ctx: ctx}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attached = a
	return func() {
		s.mu.Lock()
		s.attached = nil
		s.mu.Unlock()
		cancel()
		a.users.Wait()
	}
}

// IsLocked reports whether ace lock has closed the page. An identity that has since lost its
// passphrase is never locked.
func (s *Server) IsLocked() bool {
	if !s.identity.SignIns().IsLocked() {
		return false
	}
	encrypted, err := s.identity.Store.Encrypted()
	return encrypted || err != nil
}

// use returns the open identity, or nil while it is locked. The caller calls users.Done on it.
func (s *Server) use() *attachment {
	if s.IsLocked() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.attached != nil {
		s.attached.users.Add(1)
	}
	return s.attached
}

// ServeHTTP answers one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, incoming *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", s.policy)
	h.Set("Referrer-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store, no-transform") // Cloudflare would replace e-mail addresses
	r := &request{Request: incoming, w: w, server: s, now: s.app.Now()}
	r.fail(r.admit())
}

// admit passes a request through the guards, and then to its page.
func (r *request) admit() error {
	s := r.server
	if err := s.public.CheckHost(r.Request); err != nil {
		return &problem{http.StatusForbidden, "Wrong address", explain(err)}
	}
	if s.origins.Check(r.Request) != nil {
		return errOtherSite()
	}
	if err := r.readForm(); err != nil { // before the session is checked, so that a refusal can return the text
		return err
	}
	if secret, ok := strings.CutPrefix(r.URL.Path, signin.LinkPath); ok {
		return r.signIn(secret)
	}
	path, err := r.authenticate()
	if err != nil {
		return r.askForLink(err, (&url.URL{Path: path, RawQuery: r.URL.RawQuery}).String())
	}
	if r.Method == http.MethodPost && path == "/sign-out" {
		return r.signOut()
	}
	if r.open = s.use(); r.open == nil {
		return &problem{http.StatusServiceUnavailable, "Your identity is locked", "Run " + r.command("unlock") + " on your computer, then reload this page."}
	}
	defer r.open.users.Done()
	r.s = r.open.session
	if r.Method == http.MethodGet && path == changesPath { // it waits, so it must not hold the endpoint
		return r.awaitChange()
	}
	defer r.s.Hold()()
	r.loadedAt = r.revision()
	return r.route(path)
}

// route calls the page at path.
func (r *request) route(path string) error {
	ctx := r.Context()
	if r.Method == http.MethodPost { // a decision does not stop halfway when a phone loses its connection
		var cancel context.CancelFunc
		ctx, cancel = r.server.app.Deadline(context.WithoutCancel(ctx))
		defer cancel()
		ctx = app.WithSecretPrompt(app.WithConfirm(ctx, r.confirm), r.confirm)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.open.ctx, cancel)()
	inner := r.Clone(context.WithValue(ctx, requestKey{}, r))
	inner.URL.Path, inner.URL.RawPath = path, ""
	r.server.pages.ServeHTTP(r.w, inner)
	return nil
}

func (r *request) readForm() error {
	r.Body = http.MaxBytesReader(r.w, r.Body, maxFormBytes)
	err := r.ParseForm()
	if err == nil {
		err = r.ParseMultipartForm(maxFormBytes) // with this limit, nothing is written to disk
	}
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		return &problem{http.StatusRequestEntityTooLarge, "The text is too long", "Nothing was changed. Go back and shorten the text."}
	case err != nil && !errors.Is(err, http.ErrNotMultipart):
		return &problem{http.StatusBadRequest, "The form cannot be read", "Nothing was changed. Go back, reload the page and try again."}
	}
	return nil
}
