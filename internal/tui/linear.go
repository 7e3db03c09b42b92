package tui

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/internal/text/keymap"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// linear is the mode for screen readers. It drives the same model as the full-screen
// mode, but reads whole lines and only appends plain text to the terminal. This file
// handles the input, and linear_output.go the output.
type linear struct {
	*model
	in *bufio.Reader

	said     map[string]string // the last text printed for each topic
	place    string            // identifies the list or page last printed
	draft    *composer         // the draft last printed
	numbered []string          // IDs of the printed rows; a number keeps its meaning after arrivals
	first    int               // index of the first row to print
	prompted bool              // the cursor is behind a prompt
}

// typedLine is the result of reading one line.
type typedLine struct {
	text string
	err  error
}

func (m *model) runLinear() error {
	l := &linear{model: m, in: bufio.NewReader(m.options.In), said: map[string]string{}}
	m.width = max(minWidth, cmp.Or(m.options.Columns, 80))
	l.print("ace, linear mode. Type help for the commands, or quit.")
	m.openIdentity(m.options.Identity)
	for l.settle(); !m.exited && m.lifetime.Err() == nil; l.settle() {
		switch err := l.step(); {
		case errors.Is(err, io.EOF), m.lifetime.Err() != nil:
			l.print("")
			return nil
		case err != nil:
			return err
		}
	}
	return nil
}

// settle waits until the result of the last line can be printed.
func (l *linear) settle() { l.handleEventsWhile(l.busy) }

func (l *linear) busy() bool {
	switch {
	case l.dialog() != nil:
		return l.dialog().Question().Pending
	case l.startup.opening || l.account == nil:
		return l.startup.opening
	}
	firstHits := l.list.searching && len(l.list.entries) > linearPageSize
	loading := l.list.stale && !firstHits || l.reader.loader.cancel != nil || !l.counted && l.readErr == nil
	mayCloseRow := l.reading && !l.list.searching && l.list.loader.cancel != nil // as after a decision
	return loading || mayCloseRow || l.awaiting > 0 || l.operations > 0 || len(l.copies) > 0
}

// step prints what has changed, reads a line and acts on it.
func (l *linear) step() error {
	defer l.Update(wakeMsg{})
	l.announce()
	l.describe()
	asked := l.dialog()
	if asked != nil && asked.Question().Prompt == "" {
		asked.Reply("")
		l.closeDialog(asked)
		delete(l.said, "dialog")
		return nil
	}
	line, err := l.readLine(asked)
	delete(l.said, "question")
	switch {
	case err != nil:
		return err
	case l.dialog() != asked: // the line was typed before the question appeared
	case asked != nil:
		if asked.Reply(line) {
			l.closeDialog(asked)
			delete(l.said, "dialog")
		}
	case l.account == nil:
		l.startupLine(line)
	case l.composer != nil:
		l.draftLine(line)
	default:
		l.commandLine(line)
	}
	if l.handover != nil {
		l.handedBack(l.handover.Run())
		l.draft = nil
	}
	return nil
}

// readLine waits for a line and announces arrivals meanwhile.
func (l *linear) readLine(asked widget.Dialog) (string, error) {
	l.showPrompt()
	typed := make(chan typedLine, 1)
	secret := asked != nil && asked.Question().Secret
	go func() { typed <- l.read(l.lifetime, secret) }() // returns when the lifetime ends
	for {
		select {
		case line := <-typed:
			l.prompted = false
			if secret {
				l.print("")
			}
			return line.text, line.err
		case <-l.events.ready:
			l.Update(wakeMsg{})
			if asked != nil || l.account != nil && l.composer != nil {
				continue // do not interrupt the user's writing
			}
			l.announce()
			if l.dialog() != nil {
				l.update("question", "A question is waiting. Press enter.")
			} else if l.account != nil && l.reading {
				l.describe()
			}
			l.showPrompt()
		}
	}
}

func (l *linear) read(ctx context.Context, secret bool) typedLine {
	if secret {
		text, err := l.options.Password(ctx)
		return typedLine{string(text), err}
	}
	text, err := userinput.Interruptible(ctx, func() (string, error) { return l.in.ReadString('\n') })
	return typedLine{strings.TrimRight(text, "\r\n"), err}
}

// parse returns the command that a line names, by its name or by its key.
func (l *linear) parse(line string) (c keymap.Command, argument string) {
	word, argument, _ := strings.Cut(strings.TrimSpace(line), " ")
	if c = l.keys.Lookup(keymap.Browsing, word); c == "" {
		c = keymap.Command(userinput.Word(strings.TrimPrefix(word, ":")))
	}
	return c, strings.TrimSpace(argument)
}

func (l *linear) startupLine(line string) {
	c, _ := l.parse(line)
	if c == "" {
		c = keymap.Open
	}
	l.startupKey(c)
}

func (l *linear) commandLine(line string) {
	if n, err := strconv.Atoi(userinput.Trim(line)); err == nil {
		l.openRow(n)
		return
	}
	c, argument := l.parse(line)
	isBox := func(b *box) bool { return strings.EqualFold(b.name, string(c)) }
	switch {
	case c == "":
		l.place = ""
	case c == "list":
		l.place, l.first = "", 0
		l.focusReader(false)
	case c == "more":
		l.more()
	case c == keymap.Help:
		l.printHelp()
	case c == keymap.Quit:
		l.quit()
	case c == keymap.Search, c == keymap.Filter, c == keymap.Mailbox, c == keymap.Files, c == keymap.Undo:
		l.place = ""
		l.run(c, argument)
	case c == keymap.Back, c == keymap.Redraw, slices.Contains(linearCommands, c):
		l.run(c, argument)
	case l.reading && l.action(c) != nil: // as archive and trash are also mailboxes
		l.action(c)()
	case slices.ContainsFunc(l.boxes, isBox) && argument == "":
		l.place = ""
		l.chooseBox(string(c))
	case !l.reading && l.action(c) != nil:
		l.print("Open a row first: type its number.")
	default:
		l.print(fmt.Sprintf("%.40q is not a command here. Type help for the commands.", c))
	}
}

// linearCommands are the commands that need no selected row and no screen.
var linearCommands = []keymap.Command{
	keymap.Mailbox, keymap.Files, keymap.Compose, keymap.Search, keymap.Filter, keymap.Undo, keymap.EmptyTrash, keymap.Status, keymap.Log, keymap.Identity,
}

func (l *linear) openRow(number int) {
	if number < 1 || number > len(l.numbered) {
		l.print("No row has that number. Type list for the rows.")
		return
	}
	i := indexOf(l.list.entries, l.numbered[number-1])
	if i < 0 {
		l.print("That row is gone. Type list for the current rows.")
		return
	}
	l.moveCursor(i - l.list.cursor)
	l.syncReader()
	l.openSelected()
	l.place = ""
}

// more shows the next rows of a list, or of a conversation the newer messages and
// then the older ones.
func (l *linear) more() {
	switch r := &l.reader; {
	case l.reading && (r.page.newer || r.page.older):
		q := l.wanted()
		q.After = linearPageSize
		if !r.page.newer {
			q.Before = linearPageSize
		}
		r.loader.reset()
		l.loadWindow(q)
	case !l.reading && len(l.numbered) < len(l.list.entries):
		l.first, l.place = len(l.numbered), ""
		l.moveCursor(l.first - l.list.cursor) // loads the rows after these
	default:
		l.print("There is no more.")
	}
}

// draftLine adds a line to the draft, unless it is one of the draft's commands.
func (l *linear) draftLine(line string) {
	c := l.composer
	switch userinput.Word(line) {
	case ":send":
		l.sendDraft()
	case ":close", widget.CancelLine:
		l.closeComposer(l.refresh)
	case ":editor":
		l.editDraft()
	case ":attach":
		l.attach()
	case ":no-reply":
		l.removeAnswered()
		l.say(theme.Good, "The draft answers no message.")
	case ":clear":
		l.setDraft("")
		l.say(theme.Good, "Cleared the draft.")
	default:
		if text := c.area.Value(); text != "" {
			line = text + "\n" + line
		}
		l.setDraft(line)
	}
}
