package widget

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// This file has the dialogs as linear mode shows them: text, a prompt, and one line
// as the answer.

// CancelLine is the answer that closes any dialog in linear mode.
const CancelLine = ":cancel"

// Question is a dialog in linear mode.
type Question struct {
	Text    *draw.Doc
	Prompt  string // "" if no answer is needed
	Pending bool   // the dialog is waiting for a job, and is not ready to be asked
	Secret  bool   // the answer must not be echoed
}

// Question implements Dialog.
func (d *TextDialog) Question() Question {
	q := Question{Text: draw.Paragraph(theme.Title, d.Title).Append(d.doc), Pending: d.Loading}
	if d.Answer != nil {
		q.Prompt = "Type yes to " + d.Verb + ", or no"
	}
	return q
}

// Reply implements Dialog.
func (d *TextDialog) Reply(line string) bool {
	word := userinput.Word(line)
	d.finish(word == "y" || word == "yes")
	return true
}

// Question implements Dialog. It asks for one field at a time.
func (f *Form) Question() Question {
	in := f.inputs[f.focus]
	q := Question{Text: draw.Paragraph(theme.Title, f.Title), Prompt: f.labels[f.focus], Secret: in.secret, Pending: f.Busy}
	if f.Intro != nil {
		q.Text.Append(f.Intro)
	}
	q.Text.Text(theme.Muted, "Type "+CancelLine+" to cancel.")
	if f.Error != "" {
		q.Text.Text(theme.Bad, "Error: "+f.Error)
	}
	switch {
	case in.value() != "" && !in.secret:
		q.Prompt += " (enter keeps " + in.value() + ", - clears)"
	case in.placeholder != "":
		q.Prompt += ", " + in.placeholder
	}
	if len(f.inputs) > 1 && f.focus == len(f.inputs)-1 {
		q.Prompt += ", then enter to " + f.Verb
	}
	return q
}

// Reply implements Dialog. The answer to the last field submits the form.
func (f *Form) Reply(line string) bool {
	switch in := f.inputs[f.focus]; {
	case line == CancelLine:
		f.cancel()
		return true
	case line == "-" && !in.secret:
		in.set("")
	case line != "" || in.secret:
		in.set(singleLine(line))
	}
	if f.Error, f.focus = "", (f.focus+1)%len(f.inputs); f.focus > 0 {
		return false
	}
	return f.Submit(f.values())
}

// Question implements Dialog.
func (p *Picker) Question() Question {
	doc := draw.Paragraph(theme.Title, p.title)
	if len(p.shown) == 0 && p.input.value() != "" {
		doc.Text(theme.Muted, "Nothing matches.")
	}
	for i, c := range p.shown {
		doc.Text(theme.Plain, fmt.Sprintf("%d. %s", i+1, draw.Join(c.Label, draw.Space(1), c.Note).Spoken()))
	}
	return Question{Text: doc, Prompt: "A number, or " + p.input.placeholder + "; enter cancels"}
}

// Reply implements Dialog. A number or a full name picks a choice. Other text narrows
// the list.
func (p *Picker) Reply(line string) bool {
	if line = strings.TrimSpace(line); line == "" || line == CancelLine {
		return true
	}
	n, err := strconv.Atoi(line)
	if err != nil || n < 1 || n > len(p.shown) {
		p.input.set(singleLine(line))
		p.narrow()
		n = 1 + slices.IndexFunc(p.shown, func(c Choice) bool { return strings.EqualFold(c.Name, line) })
	}
	if n > 0 {
		p.shown[n-1].Pick()
	}
	return n > 0
}
