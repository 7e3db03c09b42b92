package web

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/deal"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// previewLength is the number of characters in a preview.
const previewLength = 90

// content shows the body of a message: its text, its file, its terms or its JSON. quote is
// the function of that name, or [foldedQuote].
func (r *request) content(m mailbox.Message, quote func(string) fragment) (b fragment) {
	switch {
	case m.Damaged:
		b.warn("the stored message is damaged and cannot be read; run " + r.command("doctor"))
	case m.Type == profile.TextType:
		return quote(m.Text())
	case m.Type == file.ID:
		b = quote(m.Text())
		if _, stored := r.storedFile(m.Peer.ID, m.MessageID); stored {
			b.add(`<p><a href="{}">Download the file</a></p>`, r.url("/files/"+m.Peer.ID+"/"+m.MessageID))
		}
	case app.NeedsThread(m.Type):
		b.add(`<dl>`)
		b.field("Type", config.ShortType(m.Type))
		for _, term := range deal.Terms(m.Type, m.Body, time.Local) {
			if term.At != 0 {
				b.field(term.Label, r.time(term.At))
			} else {
				b.field(term.Label, quote(term.Value))
			}
		}
		b.add(`</dl>`)
	default:
		b.add(`<p class="muted">Type <code>{}</code></p>{}`, m.Type, quote(indentJSON(m.Body)))
	}
	return b
}

// wholeContent is content for a decision. It adds the JSON of a body that content summarises.
func (r *request) wholeContent(m mailbox.Message) fragment {
	b := r.content(m, quote)
	isOnlyText := m.Type == profile.TextType && bytes.Equal(m.Body.Canonical(), profile.TextBody(m.Text()).Canonical())
	if !m.Damaged && !isOnlyText && (m.Type == profile.TextType || m.Type == file.ID || app.NeedsThread(m.Type)) {
		b.add(`<p class="muted">The whole message</p>{}`, quote(indentJSON(m.Body)))
	}
	return b
}

func indentJSON(v wire.Value) string {
	var b bytes.Buffer
	if json.Indent(&b, v.Canonical(), "", "  ") != nil {
		return string(v.Canonical())
	}
	return b.String()
}

// preview shows the start of a message on one line.
func preview(m mailbox.Message) fragment {
	text := m.Text()
	if m.Type != profile.TextType && m.Type != file.ID {
		text = config.ShortType(m.Type)
	}
	start := []rune(oneLine(strings.ToValidUTF8(text[:min(len(text), 8*previewLength)], "")))
	if len(start) > previewLength {
		start = append(start[:previewLength], '…')
	}
	return build(`{}<q dir="auto">{}</q>`, when(m.Expired, "(expired) "), termtext.Line(string(start)))
}

// author names who wrote a message. What a program wrote never appears as the owner's words.
func author(m mailbox.Message) fragment {
	switch w := m.Writer; {
	case w.Agent != "":
		return build(`Your agent {}`, name(w.String()))
	case w.Token != "":
		return build(`Your token {}`, name(w.Token))
	case w.Program:
		return build(`Your agent or handler`)
	case m.Outgoing:
		return build(`You`)
	}
	return name(m.AuthorName())
}

// needsApproval reports whether Waiting offers to approve m. A hold whose approval period has
// expired is in the state rejected, but the owner can still approve it.
func (r *request) needsApproval(m mailbox.Message) bool {
	if !m.Outgoing {
		return false
	}
	if r.holds == nil {
		r.holds = map[string]bool{}
		open, _ := r.s.Mailbox().OpenHolds(r.Context()) // without them, the page shows the stored state
		for _, e := range open {
			r.holds[e.MessageID] = true
		}
	}
	return m.State == core.StatePendingApproval || r.holds[m.MessageID] || slices.ContainsFunc(m.Copies, func(c mailbox.Copy) bool { return r.holds[c.MessageID] })
}

// stateText says how far an outgoing message has come, and why it is delayed or has failed.
func (r *request) stateText(m mailbox.Message) string {
	if r.needsApproval(m) {
		return "needs your approval"
	}
	var missing view.MissingCopies
	for _, c := range m.Copies {
		missing.Add(c.To.Name(), c.State)
	}
	text := m.State
	switch code := cmp.Or(m.RemoteCode, m.Reason); {
	case m.Cause != "":
		text += ": " + m.Cause
	case code != "" && m.State == core.StateRejected:
		text += ": " + view.Cause(code)
	}
	if missing.Len() > 0 && (m.State != core.StateRejected || m.Delivered() > 0) {
		text += "; " + missing.String()
	}
	return text
}
