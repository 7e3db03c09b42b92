package web

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// attemptGrace is how long a response waits for the first attempt to send a message.
const attemptGrace = 2 * time.Second

// request is one HTTP request with its response.
type request struct {
	*http.Request
	w      http.ResponseWriter
	server *Server
	now    int64

	// These are set once the request has shown a session.
	sessionID string
	prefix    string // see [signin.Credentials]

	// These are set once the request has reached its page.
	open     *attachment
	s        *app.Session
	loadedAt string // the revision of the store before the page has read it

	holds map[string]bool // by message ID; see [request.needsApproval]
}

type requestKey struct{}

// url returns the address of a page. query has names and values in turn; an empty value is omitted.
func (r *request) url(path string, query ...string) string {
	values := url.Values{}
	for i := 0; i < len(query); i += 2 {
		if query[i+1] != "" {
			values.Set(query[i], query[i+1])
		}
	}
	return (&url.URL{Path: r.prefix + path, RawQuery: values.Encode()}).String()
}

// redirect ends a form, so that reloading the next page does not repeat it.
func (r *request) redirect(to string) error {
	r.w.Header().Set("Location", to)
	r.w.WriteHeader(http.StatusSeeOther)
	return nil
}

// text returns a field of the form. Browsers send each line break as CRLF.
func (r *request) text(field string) string {
	return strings.ReplaceAll(r.PostForm.Get(field), "\r\n", "\n")
}

// onlyEdits reports whether a form wants its text back in the editor, and nothing sent.
func (r *request) onlyEdits() bool { return r.Form.Has("edit") }

// unsentText returns what was typed into a form that has failed.
func (r *request) unsentText() (b fragment) {
	if text := r.text("text"); text != "" {
		b.add(`<label>The text that you typed <textarea name="text" rows="6" dir="auto" readonly>
{}</textarea></label>`, exact(text))
	}
	return b
}

// number returns a number from the query, or 0.
func (r *request) number(parameter string) int64 {
	n, _ := strconv.ParseUint(r.Form.Get(parameter), 10, 62)
	return int64(n)
}

// command returns an ace command line that acts as the identity.
func (r *request) command(args string) string {
	return r.server.app.CommandLine(r.server.identity.Name, args)
}

// digest identifies a sequence of values.
func digest(values ...string) string { return suite.Hex256(fmt.Appendf(nil, "%q", values))[:32] }

// checkShown fails unless the form was made for content with the given digest.
func (r *request) checkShown(current string) error {
	if r.PostForm.Get("shown") != current {
		return &problem{http.StatusConflict, "This has changed", "Nothing was decided, because it changed after the page was loaded. Open Waiting and read it again."}
	}
	return nil
}

// attempt starts to send a queued message. It returns after a short time, so that an
// unresponsive relay does not block the page.
func (r *request) attempt(out core.Outgoing) {
	done, release := make(chan struct{}), r.s.Hold()
	r.open.users.Go(func() {
		defer close(done)
		defer release()
		send.New(r.open.session).StartSending(r.open.ctx, out)
	})
	select {
	case <-done:
	case <-time.After(attemptGrace):
	}
}

// problem is an error with a page of its own.
type problem struct {
	status      int
	title, text string
}

func (p *problem) Error() string { return p.title }

func errNoPage() error {
	return &problem{http.StatusNotFound, "There is no such page", "It may have been deleted. Choose another page from the menu."}
}

func errOtherSite() error {
	return &problem{http.StatusForbidden, "The form came from another site", "Nothing was changed. If you use a proxy, give its address to ace web with --public-url."}
}

func errDecided() error {
	return &problem{http.StatusConflict, "This no longer waits", "It was decided elsewhere, or it has expired. Open Waiting to see what is left."}
}

// question is an error that asks the owner to confirm a form.
type question struct{ app.Question }

func (q *question) Error() string { return q.Warning }

// confirm returns nil if the form has confirmed q.
func (r *request) confirm(_ context.Context, q app.Question) error {
	if slices.Contains(r.PostForm["confirmed"], digest(q.Warning)) {
		return nil
	}
	return &question{q}
}

// ask shows a question with a button that posts the form again.
func (r *request) ask(q app.Question) error {
	var b fragment
	b.warn(q.Warning)
	b.add(`<form method="post" enctype="multipart/form-data" class="actions"><input type="hidden" name="confirmed" value="{}">`, digest(q.Warning))
	for _, field := range slices.Sorted(maps.Keys(r.PostForm)) {
		for _, value := range r.PostForm[field] {
			b.add(`<input type="hidden" name="{}" value="{}">`, field, exact(value))
		}
	}
	no := build(`<a class="button" href="{}">No</a>`, r.url(waitingPath))
	if r.PostForm.Has("text") {
		no = build(`<button name="edit" value="1">No</button>`)
	}
	b.add(`<button class="primary">Yes</button>{}</form>`, no)
	return r.render(page{status: http.StatusConflict, title: q.Prompt, body: b})
}

// fail shows the page of an error, unless it is nil.
func (r *request) fail(err error) {
	if err == nil {
		return
	}
	if q, ok := errors.AsType[*question](err); ok {
		_ = r.ask(q.Question)
		return
	}
	p, ok := errors.AsType[*problem](err)
	if !ok {
		p = &problem{statusOf(err), "That did not work", explain(err)}
	}
	_ = r.render(page{status: p.status, title: p.title, body: build(`<p>{}</p>{}`, p.text, r.unsentText()), closed: r.sessionID != "" && r.s == nil})
}

func statusOf(err error) int {
	if apperr.ExitOf(err) == apperr.ExitLocal {
		return http.StatusInternalServerError
	}
	return http.StatusUnprocessableEntity
}

// explain returns the cause of an error and the next step.
func explain(err error) string {
	report := apperr.NewReport(err, "ace web")
	if hinted, ok := errors.AsType[*apperr.Hinted](err); ok {
		report.Hint = hinted.Hint
	} else if report.Exit == apperr.ExitUsage {
		report.Hint = "" // it would be about the command line
	}
	return strings.TrimSpace(sentence(report.Message) + " " + sentence(report.Hint))
}

// sentence gives a clause its capital letter and its full stop.
func sentence(clause string) string {
	if clause == "" || strings.HasSuffix(clause, ".") || strings.HasSuffix(clause, "?") {
		return view.Capitalize(clause)
	}
	return view.Capitalize(clause) + "."
}
