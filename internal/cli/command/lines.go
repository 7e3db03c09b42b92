package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Variant gives a command made by [Invocation.Leaf] a second form, with its own
// arguments and results. Any of the named flags selects that form.
func (a *Invocation) Variant(c *cobra.Command, flags []string, least, most int, answers []any, do func(ctx context.Context, args []string) error) *cobra.Command {
	usual, other := c.RunE, a.Leaf(&cobra.Command{}, least, most, answers, do)
	delete(a.Answers, other)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		for _, name := range flags {
			if cmd.Flags().Changed(name) {
				return other.RunE(cmd, args)
			}
		}
		return usual(cmd, args)
	}
	return c
}

// Lines is the input of a command that processes a file or pipe line by line. It
// also reports failed lines and keeps the exit status.
type Lines struct {
	a      *Invocation
	reader *userinput.LineReader
	file   *os.File // nil for standard input
	worst  int
}

// OpenLines opens the file that an argument names, or standard input for "-". The
// caller must call Close.
func (a *Invocation) OpenLines(ctx context.Context, name string) (*Lines, error) {
	if name == "-" {
		if a.Options.Passphrase.UsesStdin() {
			return nil, apperr.Usagef("the passphrase and the lines cannot both come from standard input")
		}
		return &Lines{a: a, reader: userinput.NewLineReader("standard input", a.IO.In, wire.MaxPlaintextBytes)}, nil
	}
	f, err := userinput.Interruptible(ctx, func() (*os.File, error) { return os.Open(name) })
	if failed, ok := errors.AsType[*os.PathError](err); ok {
		return nil, apperr.Usagef("cannot read %s: %v", name, failed.Err)
	}
	if err != nil {
		return nil, err
	}
	return &Lines{a: a, file: f, reader: userinput.NewLineReader(name, f, wire.MaxPlaintextBytes)}, nil
}

// Close closes the input.
func (l *Lines) Close() {
	if l.file != nil {
		l.file.Close()
	}
}

// Next is [userinput.LineReader.Next], but returns when ctx is cancelled. It must not
// be called after an error.
func (l *Lines) Next(ctx context.Context, most int) ([]userinput.Line, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	lines, err := userinput.Interruptible(ctx, func() ([]userinput.Line, error) { return l.reader.Next(most) })
	for i := range lines {
		lines[i].Err = asUsage(lines[i].Err)
	}
	return lines, asUsage(err)
}

// StartProgress is [Invocation.StartProgress], unless the user is typing the lines.
func (l *Lines) StartProgress(text string) *Progress {
	if l.file == nil && l.a.IO.InTTY {
		return &Progress{}
	}
	return l.a.StartProgress(text)
}

// LineError is the result of an input line that had no effect.
type LineError struct {
	Line  int            `json:"line"`
	Error *apperr.Report `json:"error"`
}

// Render keeps one row per input line in a pipe. Standard error has the explanation.
func (r LineError) Render(p *view.Page) {
	if !p.TTY {
		p.Row(strconv.Itoa(r.Line), "error", "-", "-", r.Error.Code)
	}
}

// Fail records the failure of a line and returns it for the line's result. Without
// --json, it also prints the error.
func (l *Lines) Fail(line int, err error) *apperr.Report {
	report := apperr.NewReport(err, l.a.Options.Command)
	if apperr.Worse(report.Exit, l.worst) {
		l.worst = report.Exit
	}
	if !l.a.Flags.JSON {
		l.a.printError(fmt.Errorf("line %d: %w", line, err))
	}
	return &report
}

// End returns the error of the command, given the error that ended its input.
func (l *Lines) End(err error) error {
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	return (&Batch{Worst: l.worst}).End()
}

// ParseLine parses a line of NDJSON.
func ParseLine(text []byte) (wire.Value, error) {
	v, err := userinput.JSON("", text, wire.MaxJSONDepth)
	if err != nil {
		return v, apperr.SetHint(apperr.Usagef("invalid JSON: %s", strings.TrimPrefix(err.Error(), ", line 1: ")), "write one JSON value per line, as jq -c does")
	}
	return v, nil
}

// LineMembers checks that v is an object with no members but those in known. It stores
// the string members that texts names. A null member counts as missing.
func LineMembers(v wire.Value, known []string, texts map[string]*string) error {
	if v.Kind() != wire.Object {
		return apperr.Usagef("expected a JSON object with the member %q", known[0])
	}
	for _, m := range v.Members() {
		if !slices.Contains(known, m.Key) {
			err := apperr.Usagef("unknown member %.40q", m.Key)
			if near := config.Nearest(m.Key, known); near != "" {
				return apperr.SetHint(err, "did you mean %s?", near)
			}
			return apperr.SetHint(err, "valid members: %s", strings.Join(known, ", "))
		}
		target := texts[m.Key]
		if target == nil || m.Value.Kind() == wire.Null {
			continue
		}
		text, ok := m.Value.AsString()
		if !ok {
			return apperr.Usagef("%q must be a string", m.Key)
		}
		*target = text
	}
	return nil
}
