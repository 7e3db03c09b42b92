package tui

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// maxHits is the number of results at which a search stops.
const maxHits = 1000

// askQuery passes a query to apply. It asks for one if text is empty.
func (m *model) askQuery(title, text string, apply func(string, mailbox.Filter)) {
	examples := `Words, "a phrase", from:bob, to:bob, type:rfq, thread:ID, is:unread, in:trash, since:2h, before:7d`
	f := &widget.Form{Title: title, Verb: "apply", Intro: draw.Paragraph(theme.Muted, examples)}
	f.Add("Query", cmp.Or(text, m.list.query), "")
	f.Submit = func(values []string) bool {
		m.parseQuery(f, strings.TrimSpace(values[0]), apply)
		return true
	}
	if text == "" {
		m.openDialog(f)
		return
	}
	m.parseQuery(f, text, apply)
}

// parseQuery applies a valid query, and reopens the form for an invalid one.
func (m *model) parseQuery(f *widget.Form, text string, apply func(string, mailbox.Filter)) {
	if text == "" {
		m.showBox(m.list.box)
		return
	}
	var (
		filter   mailbox.Filter
		warnings []string
		invalid  error
	)
	m.await(func(ctx context.Context, s *app.Session) error {
		filter, warnings, invalid = peers.Of(s).ParseFilter(ctx, text)
		return nil
	}, func() {
		if invalid != nil {
			f.Error = explain(invalid)
			m.openDialog(f)
			return
		}
		m.say(theme.Warn, strings.Join(warnings, " "))
		apply(text, filter)
	})
}

func (m *model) filter(text string, f mailbox.Filter) {
	m.setList(list{box: m.list.box, query: text, filter: f, pattern: wordPattern(f.Words)})
}

// search lists each hit as the scan finds it. Leaving the list cancels the scan.
func (m *model) search(text string, f mailbox.Filter) {
	a, l, pattern := m.account, &m.list, wordPattern(f.Words)
	m.setList(list{box: l.box, query: text, filter: f, pattern: pattern, searching: true})
	m.load(&l.loader, nil, func(ctx context.Context, s *app.Session) error {
		add := func(found entry) {
			m.postFor(a, func() {
				if ctx.Err() == nil && len(l.entries) < maxHits {
					l.entries = append(l.entries, found)
				}
			})
		}
		err := s.Mailbox().Search(ctx, mailbox.Query{Filter: f, Limit: maxHits}, func(msg mailbox.Message) error {
			add(hit{msg, excerpt(msg, pattern)})
			return nil
		})
		if err != nil {
			return err
		}
		shared, err := rooms.Of(s).SearchShared(ctx, f)
		for _, found := range shared[:min(len(shared), maxHits)] {
			add(sharedHit{found, excerpt(found.Message, pattern)})
		}
		return err
	}, func(err error) {
		if l.stale, l.err, l.more = false, err, len(l.entries) == maxHits; l.more {
			m.say(theme.Warn, fmt.Sprintf("These are the newest %d results. Add before:DATE for older ones.", maxHits))
		}
	})
}

// wordPattern matches any of the words in any letter case, also where wrapping has
// split one. It is nil without words.
func wordPattern(words []string) *regexp.Regexp {
	var quoted []string
	for _, word := range words {
		var characters []string
		for _, r := range strings.Join(strings.Fields(word), " ") {
			characters = append(characters, strings.Replace(regexp.QuoteMeta(string(r)), " ", `\s+`, 1))
		}
		quoted = append(quoted, strings.Join(characters, `\n?`))
	}
	pattern, err := regexp.Compile("(?i)" + strings.Join(quoted, "|"))
	if err != nil || len(words) == 0 {
		return nil // highlighting is optional
	}
	return pattern
}

// excerpt returns the part of a text message around the first match.
func excerpt(msg mailbox.Message, pattern *regexp.Regexp) string {
	const lead = 12 // bytes shown before the match
	if text := msg.Text(); pattern != nil && msg.Type == profile.TextType {
		if at := pattern.FindStringIndex(text); at != nil && at[0] > lead {
			start := len(clip(text, at[0]-lead))
			if space := strings.IndexFunc(text[start:at[0]], unicode.IsSpace); space >= 0 {
				start += space // begin with a whole word
			}
			return "..." + oneLine(text[start:])
		}
	}
	return summary(msg)
}

// hit is a search result.
type hit struct {
	mailbox.Message
	excerpt string
}

func (h hit) id() string { return fmt.Sprint("hit/", h.Position) }

func (h hit) row() row {
	r := messageRow(h.Message)
	r.preview, r.state = postPreview(h.Message, draw.Text(theme.Content, h.excerpt)), nil
	if h.Folder != mailbox.Inbox {
		r.state = draw.Text(theme.Muted, string(h.Folder))
	}
	return r
}

// read shows the conversation around the hit.
func (h hit) read(ctx context.Context, s *app.Session, r readRequest) (page, error) {
	c, opening := conversationOf(h.Message), r.window.From == 0
	c.Folder = h.Folder
	if opening {
		r.window.From, r.window.To = h.Position, h.Position
	}
	p, err := c.readWindow(ctx, s, r, 0)
	p.hit = h.Position
	if opening {
		p.start = h.Position
	}
	return p, err
}

func (h hit) addTo(s *mailbox.Selection) { s.Messages = append(s.Messages, h.Position) }

func (h hit) actions(m *model) []action {
	return slices.Concat(conversationOf(h.Message).writeActions(m),
		m.fileActions(h.Message), m.filingActions(h.Folder), m.messageActions(h.Message), m.peerActions(h.With()))
}

// sharedHit is a search result that a member has shared. It is not in the mailbox, so it cannot be filed.
type sharedHit struct {
	rooms.SharedHit
	excerpt string
}

func (h sharedHit) id() string { return "shared/" + h.PostID }

func (h sharedHit) row() row {
	r := messageRow(h.Message)
	r.preview, r.state = draw.Text(theme.Content, h.excerpt), draw.Text(theme.Muted, rooms.StateShared)
	return r
}

// read shows the room around the hit.
func (h sharedHit) read(ctx context.Context, s *app.Session, r readRequest) (page, error) {
	at, opening := eventPosition(h.Entry.Cursor), r.window.From == 0
	if r.anchor = h.Entry.Cursor; opening {
		r.window.From, r.window.To = at, at
	}
	p, err := conversationOf(h.Message).readWindow(ctx, s, r, 0)
	if p.hit = at; opening {
		p.start = at
	}
	return p, err
}

func (h sharedHit) actions(m *model) []action { return m.peerActions(h.With()) }
