package web

import (
	"cmp"
	"net/http"
	"time"

	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// The paths of the entries of the menu.
const (
	waitingPath       = "/"
	conversationsPath = "/conversations"
	activityPath      = "/activity"
)

// decidedPath starts the path of the page that follows a decision.
const decidedPath = "/decided/"

// page is a response.
type page struct {
	status  int    // 0 means 200
	section string // the path of the current entry of the menu, or ""
	title   string
	body    fragment
	closed  bool // the browser has no session, or the identity is locked
	noForms bool // the page must not even have the button that signs out
}

// render writes a page. It returns nil, because a failed write means that the browser has gone.
func (r *request) render(p page) error {
	var footer fragment
	menu := build(`<header>ace</header>`)
	if r.s != nil {
		menu = r.menu(p.section)
	}
	if r.sessionID != "" && !p.noForms {
		footer.add(`<footer><span>Signed in as {}</span><form method="post" action="{}"><button class="plain">Sign out</button></form></footer>`,
			name(r.server.identity.Name), r.url("/sign-out"))
	}
	title := termtext.Line(p.title)
	whole := build(`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark"><title>{} · ace</title><style>{}</style></head>
<body{}>{}<main><h1><bdi>{}</bdi></h1>{}</main>{}<script type="module">{}</script></body></html>
`, title, style, r.scriptState(p), menu, title, p.body, footer, script)
	r.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	r.w.WriteHeader(cmp.Or(p.status, http.StatusOK))
	_, _ = r.w.Write(whole.html)
	return nil
}

// scriptState returns the attributes of the body that the script reads.
func (r *request) scriptState(p page) (b fragment) {
	b.add(when(p.closed, ` data-closed`))
	if r.prefix != "" {
		b.add(` data-home="{}"`, r.url(waitingPath))
	}
	if r.Method == http.MethodPost { // the script could not load this page again
		return b
	}
	if r.s != nil {
		b.add(` data-changes="{}" data-seen="{}"`, r.url(changesPath, "since", r.loadedAt), r.url(seenPath))
	}
	b.add(when(p.closed && r.sessionID == "" && !r.server.site.Public, ` data-signed-out`))
	return b
}

func (r *request) menu(current string) (b fragment) {
	// A page is useful without the counts, above all one that reports a failing store.
	counts, _ := r.s.Mailbox().Counts(r.Context())
	invitations, _ := r.invitations()
	entry := func(path, label string, count int, unit string) {
		b.add(`<a href="{}"{}>{}{}</a>`, r.url(path), when(path == current, ` aria-current="page"`), label, badge(count, unit))
	}
	entry(waitingPath, "Waiting", counts.Approvals+counts.ExpiredHolds+counts.Requests+counts.Quarantine+len(invitations), "to decide")
	entry(conversationsPath, "Conversations", counts.Inbox.Unseen, "new")
	entry(activityPath, "Activity", 0, "")
	// The warning is in the menu, which stays in view when a conversation opens at its end.
	if current != activityPath && r.s.Receiver().Problem() != "" {
		b.add(`<p class="warning" role="status">New messages may be missing. <a href="{}">See why</a></p>`, r.url(activityPath))
	}
	return build(`<nav aria-label="Sections" id="menu" data-live data-version="{}">{}</nav>`, version(b), b)
}

// badge shows a count that is not 0. Only a screen reader gets its unit.
func badge(count int, unit string) (b fragment) {
	if count > 0 {
		b.add(` <span class="badge">{}{}<span class="spoken"> {}</span></span>`, min(count, 99), when(count > 99, "+"), unit)
	}
	return b
}

// decided ends a form of the Waiting page.
func (r *request) decided(outcome string) error {
	return r.redirect(r.url(decidedPath+outcome, "form", r.PostForm.Get("form")))
}

// showOutcome shows the page that follows a decision. It has no form, so a second tap decides nothing.
func (r *request) showOutcome() error {
	text := outcomeText(r.PathValue("outcome"))
	if text == "" {
		return errNoPage()
	}
	return r.render(page{title: "Done", noForms: true, body: build(`<p class="done" role="status">{}</p><div class="actions"><a class="button" href="{}">Back to Waiting</a></div>`, text, r.url(waitingPath))})
}

// outcomeText returns the sentence for an outcome. A URL can select one, but cannot supply text.
func outcomeText(outcome string) string {
	return map[string]string{
		"approved": "Approved.",
		"denied":   "Denied. Nothing left your computer.",
		"accepted": "Accepted. You can now write to each other.",
		"rejected": "Rejected the request.",
		"joining":  "Accepted. The room appears once its owner has answered.",
		"declined": "Declined the invitation.",
		"released": "Released to the inbox.",
		"deleted":  "Deleted.",
	}[outcome]
}

// time shows a moment with the date, unless it is today. The script converts it from the computer's
// time zone to the browser's.
func (r *request) time(at int64) fragment {
	t, today, layout := time.Unix(at, 0), time.Unix(r.now, 0), "15:04"
	if t.Year() != today.Year() {
		layout = "2 Jan 2006, 15:04"
	} else if t.YearDay() != today.YearDay() {
		layout = "2 Jan, 15:04"
	}
	return build(`<time datetime="{}">{}</time>`, t.Format(time.RFC3339), t.Format(layout))
}
