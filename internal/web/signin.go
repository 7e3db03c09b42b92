package web

import (
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app/signin"
)

// repeatSeconds is how long a form that has signed in gets the same session again.
const repeatSeconds = 60

// recentSignIn is the result of a form that a second tap may submit again.
type recentSignIn struct {
	credentials signin.Credentials
	at          int64
}

// signIn answers the URL of a link, or the form with a pasted one. A GET only shows a button,
// because messengers fetch links for their previews.
func (r *request) signIn(secret string) error {
	s := r.server
	if r.Method != http.MethodPost {
		if err := s.identity.SignIns().CheckLink(s.site, secret, r.now); err != nil {
			return r.refuseLink(err)
		}
		return r.render(page{title: "Sign in", body: build(`<p>This browser can then read your messages, write as you and approve what your agents write, for {} days.</p>
<form method="post" class="actions">{}<button class="primary">Sign in</button></form>
<p class="muted">The link works once. If this is not the browser that opens your notices, copy the link into that one first.</p>`, signin.SessionSeconds/86400, attemptField())})
	}
	// A browser that has bypassed the proxy would send the cookie to every port of this machine.
	if origin := r.Header.Get("Origin"); s.site.Public && origin != "" && origin != s.site.Origin {
		return &problem{http.StatusForbidden, "Wrong address", "Open the link at " + s.site.Origin + "."}
	}
	if secret == "" {
		secret = signin.SecretOf(r.PostForm.Get("link"))
	}
	c, err := r.useLink(secret)
	if err != nil {
		return r.refuseLink(err)
	}
	r.prefix = c.Prefix
	r.setCookie(c.Cookie, signin.SessionSeconds)
	return r.resume()
}

// attemptField returns a secret that only the browser with this form knows.
func attemptField() fragment {
	return build(`<input type="hidden" name="attempt" value="{}">`, suite.Hex256(suite.RandomBytes(32)))
}

// useLink starts a session. After a double tap, a browser discards the first response with its
// cookie, so the same form gets the same session again.
func (r *request) useLink(secret string) (signin.Credentials, error) {
	s, attempt := r.server, r.PostForm.Get("attempt")
	key := digest(secret, attempt)
	s.signInMu.Lock()
	defer s.signInMu.Unlock()
	maps.DeleteFunc(s.recent, func(_ string, old recentSignIn) bool { return r.now-old.at > repeatSeconds })
	if first, ok := s.recent[key]; ok {
		return first.credentials, nil
	}
	c, err := s.identity.SignIns().SignIn(s.site, secret, describeBrowser(r.UserAgent()), r.now)
	if err == nil && attempt != "" {
		s.recent[key] = recentSignIn{c, r.now}
	}
	return c, err
}

// resume leads a browser that has a session to the held message or the conversation that it
// wanted, and otherwise to Waiting. A text that it has brought along returns to its form.
func (r *request) resume() error {
	next, err := url.Parse(r.PostForm.Get("next"))
	if err != nil {
		return r.redirect(r.url(waitingPath))
	}
	kept := next.Query()
	query := []string{"thread", kept.Get("thread"), "answers", kept.Get("answers")}
	// The paths are built anew, so that a repeated form can reach nothing that decides.
	var show, edit string
	if rest, ok := strings.CutPrefix(next.Path, signin.HeldPath); ok {
		id, _, _ := strings.Cut(rest, "/")
		show, edit = signin.HeldPath+id, signin.HeldPath+id+"/correct"
	} else if strings.HasPrefix(next.Path, "/with/") {
		show, edit = next.Path, next.Path
	}
	switch {
	case show == "" || strings.ContainsAny(show, `.\`):
		return r.redirect(r.url(waitingPath))
	case r.text("text") == "":
		return r.redirect(r.url(show, query...))
	}
	r.w.Header().Set("Location", r.url(edit, append(query, "edit", "1")...))
	r.w.WriteHeader(http.StatusTemporaryRedirect) // the browser posts the form again
	return nil
}

// refuseLink answers a link that does not work. A browser that has a session does not need it.
func (r *request) refuseLink(cause error) error {
	if _, err := r.authenticate(); err == nil {
		return r.resume()
	}
	return r.askForLink(cause, r.PostForm.Get("next"))
}

// askForLink explains an error to a visitor who may be a stranger, and offers a field for a
// link. It names neither the identity nor a file. next is the page that the visitor wanted.
func (r *request) askForLink(cause error, next string) error {
	p := page{status: http.StatusUnauthorized, title: "You are not signed in", closed: true}
	switch {
	case errors.Is(cause, signin.ErrLink):
		p.status, p.title = http.StatusForbidden, "This link does not work"
		p.body.add(`<p>A sign-in link works once, for ten minutes.</p>`)
	case !errors.Is(cause, signin.ErrSession):
		r.server.app.Warn("%v", cause)
		return &problem{http.StatusInternalServerError, "The sessions cannot be read", "Run ace web sessions on your computer to see the cause."}
	}
	var choices fragment // of the form that has lost its session
	for _, field := range []string{"answers", "agent"} {
		choices.add(`<input type="hidden" name="{}" value="{}">`, field, r.PostForm.Get(field))
	}
	p.body.add(`<p>Run <code>ace web link</code> on your computer, and paste the new link here.</p>
<form method="post" action="{}" enctype="multipart/form-data">{}<input type="hidden" name="next" value="{}">
<label>Sign-in link <input name="link" inputmode="url" autocapitalize="none" autocomplete="off" required></label>
<div class="actions"><button class="primary">Sign in</button></div>{}{}</form>
<p class="muted">If you have signed in with another browser or app, open the page there.{}</p>`,
		signin.LinkPath, attemptField(), next, r.unsentText(), choices, when(!r.server.site.Public, ` On this computer, use the address that you have bookmarked.`))
	return r.render(p)
}

func (r *request) signOut() error {
	if err := r.server.identity.SignIns().Revoke(r.sessionID, r.now); err != nil {
		return err
	}
	r.setCookie("", -1)
	return r.redirect("/")
}

// cookieName has a prefix at a public site, with which a browser refuses a cookie of that name
// from a neighbouring host.
func (s *Server) cookieName() string {
	if s.site.Public {
		return "__Host-ace"
	}
	return "ace"
}

func (r *request) setCookie(value string, seconds int) {
	http.SetCookie(r.w, &http.Cookie{
		Name: r.server.cookieName(), Value: value, Path: r.prefix + "/", MaxAge: seconds,
		HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: r.server.site.Public,
	})
}

// authenticate finds the request's session. Even if it fails, it returns the path without the
// secret prefix.
func (r *request) authenticate() (path string, err error) {
	s, path, prefix := r.server, r.URL.Path, ""
	if rest, ok := strings.CutPrefix(path, signin.SessionPath); ok {
		secret, rest, _ := strings.Cut(rest, "/")
		prefix, path = signin.SessionPath+secret, "/"+rest
	}
	var candidates []signin.Credentials // a server at another port can set a cookie of the same name
	for _, c := range r.CookiesNamed(s.cookieName()) {
		candidates = append(candidates, signin.Credentials{Cookie: c.Value, Prefix: prefix})
	}
	session, err := s.identity.SignIns().Verify(s.site, candidates, r.now)
	if err != nil {
		return path, err
	}
	r.sessionID, r.prefix = session.ID, prefix
	return path, nil
}

// describeBrowser returns a label such as "Safari on iPhone". It contains none of the header's text.
func describeBrowser(userAgent string) string {
	first := func(fallback string, markAndLabel ...string) string {
		for i := 0; i < len(markAndLabel); i += 2 {
			if strings.Contains(userAgent, markAndLabel[i]) {
				return markAndLabel[i+1]
			}
		}
		return fallback
	}
	return first("a browser", "Edg", "Edge", "Firefox", "Firefox", "FxiOS", "Firefox", "Chrom", "Chrome", "CriOS", "Chrome", "Safari", "Safari") +
		first("", "iPhone", " on iPhone", "iPad", " on iPad", "Android", " on Android", "Windows", " on Windows", "Macintosh", " on macOS", "Linux", " on Linux")
}
