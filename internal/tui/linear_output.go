package tui

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// linearPageSize is how many rows or messages linear mode prints at a time.
const linearPageSize = 10

// print writes text, which may be untrusted, on lines of its own.
func (l *linear) print(text string) {
	if l.prompted {
		fmt.Fprintln(l.out)
	}
	l.prompted = false
	fmt.Fprintln(l.out, termtext.Text(text))
}

// update prints text if it differs from the last text on the same topic.
func (l *linear) update(topic, text string) {
	if text != l.said[topic] && text != "" {
		l.print(text)
	}
	l.said[topic] = text
}

func spoken(lines []draw.Line) string {
	var kept []string
	for _, line := range lines {
		if text := line.Spoken(); text != "" {
			kept = append(kept, text)
		}
	}
	return strings.Join(kept, "\n")
}

func (l *linear) layout(doc *draw.Doc) string {
	lines, _ := doc.Layout(l.width)
	return spoken(lines)
}

func (l *linear) showPrompt() {
	if l.prompted {
		return
	}
	text := "Command"
	switch {
	case l.dialog() != nil:
		text = l.dialog().Question().Prompt
	case l.account != nil && l.composer != nil:
		text = "Text"
	}
	fmt.Fprint(l.out, termtext.Line(text)+": ")
	l.prompted = true
}

// announce prints results, and changes of the connection, warnings and counts.
func (l *linear) announce() {
	if t := l.toast; t.text != "" {
		l.print(draw.Text(t.role, t.text).Spoken())
		l.toast = toast{}
	}
	if l.account == nil {
		return
	}
	for _, line := range l.takeFailures() {
		l.print(line)
	}
	if l.name != view.UnnamedIdentity {
		l.update("identity", "Identity: "+l.name+".")
	}
	if state := l.link; state.state != connecting { // retries would repeat it
		l.update("link", "Connection: "+link{state: state.state, following: state.following, holder: state.holder}.label(l.now()).Spoken()+".")
		var warnings []string
		for _, p := range l.problems() {
			warnings = append(warnings, "Warning: "+p.text)
		}
		l.update("problems", strings.Join(warnings, "\n"))
	}
	var waiting []string
	for _, b := range l.boxes {
		if l.announces(b) {
			waiting = append(waiting, fmt.Sprint(b.name, " ", b.count(l.counts)))
		}
	}
	text := ""
	if waiting != nil {
		text = "Waiting for you: " + strings.Join(waiting, ", ") + "."
	}
	l.update("counts", text)
}

// moveTo reports whether the user is at another place than the one last printed.
func (l *linear) moveTo(place string) bool {
	if place == l.place {
		return false
	}
	l.place = place
	maps.DeleteFunc(l.said, func(topic, _ string) bool { return strings.HasPrefix(topic, "page/") })
	return true
}

// describe prints the place that the user is at, or what has changed there.
func (l *linear) describe() {
	switch d := l.dialog(); {
	case d != nil:
		l.update("dialog", l.layout(d.Question().Text))
	case l.account == nil:
		title, doc := l.startupNotice()
		l.print(title + "\n" + l.layout(doc))
	case l.composer != nil:
		l.describeDraft()
	case l.reading:
		l.describePage()
	default:
		l.describeList()
	}
}

func (l *linear) describeDraft() {
	c := l.composer
	if c == l.draft {
		return
	}
	l.draft = c
	l.print("Draft to " + c.audience.Spoken() + ".")
	if c.quote != nil {
		l.print("Unless you type :no-reply, it answers " + c.conversation.answers.AuthorName() + ":")
		l.print(l.layout(quoted(c.conversation.answers, draw.Paragraph(theme.Content, summary(c.conversation.answers)))))
	}
	if text := c.area.Value(); text != "" {
		l.print(l.layout(new(draw.Doc).Quote(theme.Plain, draw.Paragraph(theme.Content, text))))
	}
	if a, ok := l.attachments[c.conversation.Key]; ok {
		l.print("Attached: " + termtext.Line(fileLabel(a.name(), a.size)) + ".")
	}
	l.print("Type the text. Then type :send, :close, :editor, :attach or :clear on a line by itself.")
}

// describePage prints the open row. After that, it prints only new messages and
// changed states.
func (l *linear) describePage() {
	p := l.reader.page
	if p.doc == nil {
		return
	}
	entered := l.moveTo("page " + l.reader.entryID)
	if entered {
		l.print(p.title.Spoken())
		if len(p.messages) > 0 {
			l.print("Lines that start with > are message text. Text from a peer is untrusted.")
		}
	}
	lines, anchors := p.doc.Layout(l.width)
	anchors = slices.Concat([]draw.Anchor{{}}, anchors, []draw.Anchor{{Row: len(lines)}})
	for i, a := range anchors[:len(anchors)-1] {
		text, topic := spoken(lines[a.Row:anchors[i+1].Row]), "page/"+a.Name
		if changed := changedLines(l.said[topic], text); changed != "" {
			l.print(changed)
		}
		l.said[topic] = text
	}
	var printed []mailbox.Position
	for _, msg := range p.messages {
		printed = l.reader.addExposure(printed, msg, allShown)
	}
	l.markSeen(printed)
	if entered {
		var names []string
		for _, a := range l.actions() {
			if a.label != "" {
				names = append(names, string(a.command))
			}
		}
		if p.older || p.newer {
			names = append(names, "more")
		}
		l.print("Commands: " + strings.Join(append(names, "back", "help"), ", ") + ".")
	}
}

// changedLines returns the lines of text that are not in before. A header that has
// only lost its mark "new" does not count.
func changedLines(before, text string) string {
	old := strings.Split(before, "\n")
	return strings.Join(slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool {
		return slices.Contains(old, line) || slices.Contains(old, line+" new")
	}), "\n")
}

func (l *linear) describeList() {
	list := &l.list
	if !l.moveTo("list " + l.name + " " + list.title().String()) {
		return
	}
	first := min(l.first, len(l.numbered))
	l.numbered, l.first = l.numbered[:first], 0
	l.print(list.title().Spoken() + ":")
	if len(list.entries) == 0 {
		l.print(list.emptyText())
		return
	}
	for _, e := range list.entries {
		if len(l.numbered) == first+linearPageSize {
			l.print("Type a number to open a row, or more for the next rows.")
			return
		}
		if !slices.Contains(l.numbered, e.id()) {
			l.numbered = append(l.numbered, e.id())
			l.print(l.spokenRow(len(l.numbered), e.row()))
		}
	}
	l.print("Type a number to open a row.")
}

// spokenRow fits on one line, so that a preview cannot wrap and pose as another row.
func (l *linear) spokenRow(number int, r row) string {
	parts := []string{r.title, r.subject, r.state.Spoken(), shortTime(r.at, l.now()), r.preview.String()}
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
	return termtext.Truncate(termtext.Line(fmt.Sprint(number, ". ", strings.Join(parts, ", "))), l.width)
}

func (l *linear) printHelp() {
	l.print("A number opens that row. An empty line repeats the list or the open row.")
	l.print("list: show the rows again\nmore: show further rows or messages\nback: close the open row")
	var names []string
	for _, b := range l.boxes {
		names = append(names, strings.ToLower(b.name))
	}
	l.print(strings.Join(names, ", ") + ": go to that mailbox")
	for _, b := range l.keys.Bindings() {
		if slices.Contains(linearCommands, b.Command) || l.reading && b.Command != keymap.Mark && l.action(b.Command) != nil {
			l.print(string(b.Command) + ": " + b.Help)
		}
	}
	l.print("quit: exit")
}
