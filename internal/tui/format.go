package tui

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/deal"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/markup"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// untrusted is the title of the rule above text that a peer wrote.
const untrusted = "untrusted remote content"

// shortTime returns the time of day for today, and otherwise the day.
func shortTime(at int64, now time.Time) string {
	t := time.Unix(at, 0).In(now.Location())
	switch {
	case at == 0:
		return ""
	case t.Year() != now.Year():
		return t.Format(time.DateOnly)
	case t.YearDay() == now.YearDay():
		return t.Format("15:04")
	}
	return t.Format("Jan 2")
}

// longTime returns the time to the second, with the date unless it is today.
func longTime(at int64, now time.Time) string {
	if at == 0 {
		return ""
	}
	return strings.TrimPrefix(time.Unix(at, 0).In(now.Location()).Format(time.DateTime), now.Format(time.DateOnly+" "))
}

func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// words turns a code such as "pending_approval" into words.
func words(code string) string { return strings.NewReplacer("_", " ", ".", " ").Replace(code) }

// clip returns at most n bytes of text, without splitting a character.
func clip(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for n > 0 && !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n]
}

// oneLine returns the start of text with its white space collapsed.
func oneLine(text string) string { return strings.Join(strings.Fields(clip(text, 600)), " ") }

// threadLabel returns a thread ID for display. Generated IDs are shortened.
func threadLabel(id string) string {
	switch {
	case id == "":
		return ""
	case wire.IsMessageID(id):
		id = id[:8]
	}
	return "#" + id
}

// typeLabel returns "offer" for ace:commerce:offer:1, "task.invite" for a task's
// invite, and any other profile's type in full.
func typeLabel(messageType string) string {
	if messageType == file.ID {
		return "file"
	}
	if app.NeedsThread(messageType) {
		return userinput.ShortName(messageType)
	}
	return messageType
}

// stateLabel shows the state of an outgoing message by glyph, word and colour.
func stateLabel(state string) draw.Line {
	switch state {
	case core.StateDelivered:
		return draw.Text(theme.Good, "✓ delivered")
	case core.StateRelayed:
		return draw.Text(theme.Accent, "→ relayed")
	case core.StateQueued:
		return draw.Text(theme.Warn, "· queued")
	case core.StatePendingApproval:
		return draw.Text(theme.Warn, "! needs approval")
	case core.StateExpired, core.StateAbandoned:
		return draw.Text(theme.Warn, "? "+state)
	}
	return draw.Text(theme.Bad, "✗ "+state)
}

// stateNote explains a state that needs the user's attention, or returns "".
func stateNote(msg mailbox.Message) string {
	switch {
	case msg.Expired, msg.HandlerError == core.SkippedExpired:
		return "Expired: the sender's deadline has passed."
	case msg.HandlerError == core.SkippedTooOld:
		return "It was too old for the handler."
	case msg.HandlerError != "":
		return "The handler failed: " + msg.HandlerError
	case msg.ApprovalOverdue: // the label says so
		return ""
	case msg.State == core.StateRejected && msg.Type == file.ID && msg.RemoteCode != "":
		return explain(send.Outcome(core.Outgoing{State: msg.State, RemoteCode: msg.RemoteCode}))
	case msg.State == core.StateRejected && msg.RemoteCode != "":
		return "Rejected: " + cmp.Or(msg.Cause, view.Cause(msg.RemoteCode))
	case msg.State == core.StateRejected:
		return "Not sent: " + view.Cause(msg.Reason)
	case msg.State == core.StateExpired, msg.State == core.StateAbandoned:
		return "No receipt arrived, so the outcome is unknown."
	case msg.State == core.StateQueued && msg.Cause != "":
		return "Not sent yet: " + msg.Cause + ". It will be retried."
	case msg.Cause != "":
		return "No receipt yet: " + msg.Cause + "."
	}
	return ""
}

// summary returns one line about a message's content.
func summary(msg mailbox.Message) string {
	switch {
	case msg.Damaged:
		return "(damaged)"
	case msg.Type == profile.TextType:
		return oneLine(markup.Preview(clip(msg.Text(), 300)))
	case msg.Type == file.ID:
		info := infoOf(msg)
		return oneLine("[file] " + describeFile(info) + " " + markup.Preview(clip(info.Caption, 300)))
	}
	text := "[" + typeLabel(msg.Type) + "]"
	for _, term := range deal.Terms(msg.Type, msg.Body, time.UTC) {
		if term.Label != deal.VersionLabel {
			text += " " + clip(term.Value, 600)
		}
	}
	return oneLine(text)
}

// bodyDoc shows a message's content: its text, its terms or its JSON.
func bodyDoc(msg mailbox.Message, zone *time.Location) *draw.Doc {
	switch {
	case msg.Damaged:
		return draw.Paragraph(theme.Bad, "✗ The stored message is damaged and cannot be read. Run ace doctor.")
	case msg.Type == profile.TextType:
		return draw.Paragraph(theme.Content, msg.Text())
	case msg.Type == file.ID:
		info := infoOf(msg)
		return fileDoc(info, draw.Paragraph(theme.Content, info.Caption))
	case !app.NeedsThread(msg.Type):
		return draw.Paragraph(theme.Content, indentJSON(msg.Body))
	}
	doc := new(draw.Doc)
	for _, term := range deal.Terms(msg.Type, msg.Body, zone) {
		doc.Field(term.Label, theme.Content, term.Value)
	}
	return doc
}

func indentJSON(v wire.Value) string {
	var b bytes.Buffer
	if err := json.Indent(&b, v.Canonical(), "", "  "); err != nil {
		return string(v.Canonical())
	}
	return b.String()
}

// messageDoc shows a message as it was written, under its header.
func messageDoc(msg mailbox.Message, now time.Time) *draw.Doc {
	return frameMessage(msg, quoted(msg, bodyDoc(msg, now.Location())), now)
}

func author(msg mailbox.Message) (string, theme.Role) {
	if msg.Outgoing {
		return msg.AuthorName(), theme.Title
	}
	return msg.AuthorName(), theme.Peer
}

// quoted puts the bar of a message's author in front of its content.
func quoted(msg mailbox.Message, content *draw.Doc) *draw.Doc {
	_, role := author(msg)
	return new(draw.Doc).Quote(role, content)
}

// frameMessage puts quoted content under a header with its author, type, time and state.
func frameMessage(msg mailbox.Message, content *draw.Doc, now time.Time) *draw.Doc {
	name, role := author(msg)
	header, state := draw.Text(role, name), draw.Line(nil)
	if msg.Outgoing {
		state = messageState(msg)
	} else if msg.Unseen {
		state = draw.Text(theme.Accent, "● new")
	}
	if at := minuteOf(msg.ShownAt(), now); at != "" {
		header = header.Add(theme.Muted, "  "+at)
	}
	if msg.Type != profile.TextType {
		header = header.Add(theme.Warn, "  "+typeLabel(msg.Type))
	}
	if msg.Folder == mailbox.Archive {
		header = header.Add(theme.Muted, "  archived")
	}
	doc := new(draw.Doc).Row(header, state).Append(content)
	if note := stateNote(msg); note != "" {
		doc.Text(theme.Warn, "! "+note)
	}
	if !msg.Outgoing && msg.ValidUntil != 0 && !msg.Expired {
		doc.Text(theme.Muted, "Valid until "+minuteOf(msg.ValidUntil, now))
	}
	if note := missingNote(msg); note != "" && !isHeld(msg) {
		doc.Text(theme.Muted, note)
	}
	return doc
}

// minuteOf is longTime without the seconds.
func minuteOf(unix int64, now time.Time) string {
	at := longTime(unix, now)
	return at[:max(0, len(at)-len(":00"))]
}

// messageRow is the list row of a message, or of the conversation that it ends.
func messageRow(msg mailbox.Message) row {
	r := row{title: msg.With().Name(), subject: threadLabel(msg.Key().ThreadID), at: msg.ShownAt(), preview: postPreview(msg, draw.Text(theme.Muted, summary(msg)))}
	if msg.IsPost() {
		r.subject = "room"
	}
	if msg.Outgoing {
		r.state = messageState(msg)
	} else if msg.Expired {
		r.state = stateLabel(core.StateExpired)
	}
	return r
}

// peerTitle is the reader's title for a peer and an optional thread.
func peerTitle(p mailbox.Peer, threadID string) draw.Line {
	title := draw.Text(theme.Peer, p.Name())
	if roomIDOf(p) != "" {
		return title.Add(theme.Muted, " · room")
	}
	for _, part := range []string{threadLabel(threadID), p.Handle} {
		if part != "" && part != p.Name() {
			title = title.Add(theme.Muted, " · "+part)
		}
	}
	return title
}
