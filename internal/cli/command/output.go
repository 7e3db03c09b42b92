package command

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/itchyny/gojq"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Print writes a result to standard output, as JSON or as text. It fails unless the whole
// result has been written, so a caller may then mark it as shown or handled.
func (a *Invocation) Print(r view.Result) error {
	if a.Flags.JSON {
		return a.PrintJSON(r)
	}
	return a.Render(a.IO.Out, r)
}

// Render writes a result to w as text, in the style of standard output.
func (a *Invocation) Render(w io.Writer, r view.Result) error {
	p := a.NewPage(w)
	if !p.TTY {
		watched := &WatchedWriter{W: w, Failed: func(error) {}} // a page ignores write errors
		p.W = watched
		r.Render(p)
		return watched.Err
	}
	_, err := io.WriteString(w, p.Layout(r, func(titles string) string { return a.paint(inkHead, titles, true) }))
	return err
}

// PrintJSON writes one JSON document on one line, after --fields and --jq.
func (a *Invocation) PrintJSON(v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if len(a.Flags.fields) == 0 && a.Flags.query == nil {
		return a.writeJSON(data)
	}
	var doc any
	if err := json.Unmarshal(data, &doc); err != nil {
		return err
	}
	if len(a.Flags.fields) > 0 {
		doc = selectFields(doc, a.Flags.fields)
	}
	if a.Flags.query != nil {
		return a.printQuery(doc)
	}
	if data, err = json.Marshal(doc); err != nil {
		return err
	}
	return a.writeJSON(data)
}

func (a *Invocation) writeJSON(data []byte) error {
	_, err := fmt.Fprintf(a.IO.Out, "%s\n", termtext.JSON(data))
	return err
}

// printQuery writes the results of --jq. Strings are unquoted, and sanitised on a
// terminal. Other values are JSON.
func (a *Invocation) printQuery(doc any) error {
	iter := a.Flags.query.Run(doc)
	for {
		v, ok := iter.Next()
		if !ok {
			return nil
		}
		if halt, isHalt := v.(*gojq.HaltError); isHalt && halt.Value() == nil {
			return nil
		}
		if err, isErr := v.(error); isErr {
			return apperr.Usagef("--jq: %v", err)
		}
		text, isString := v.(string)
		if !isString {
			data, err := gojq.Marshal(v)
			if err != nil {
				return err
			}
			text = string(termtext.JSON(data))
		}
		if isString && a.IO.OutTTY {
			text = termtext.Text(text)
		}
		if _, err := fmt.Fprintln(a.IO.Out, text); err != nil {
			return err
		}
	}
}

// selectFields keeps the named members of an object, or of every object of a
// list.
func selectFields(doc any, names []string) any {
	switch v := doc.(type) {
	case []any:
		out := make([]any, len(v))
		for i, item := range v {
			out[i] = selectFields(item, names)
		}
		return out
	case map[string]any:
		out := map[string]any{}
		for _, name := range names {
			if m, ok := v[name]; ok {
				out[name] = m
			}
		}
		return out
	}
	return doc
}

// PrintList prints a list and implements --fail-empty.
func (a *Invocation) PrintList(r view.Result, length int, failEmpty bool) error {
	if err := a.Print(r); err != nil {
		return err
	}
	if length == 0 && failEmpty {
		return &apperr.StatusError{Status: apperr.ExitEmpty, Code: apperr.CodeEmpty, Err: errors.New("nothing found")}
	}
	return nil
}

// NewPage returns a page that writes to w in the style of standard output.
func (a *Invocation) NewPage(w io.Writer) *view.Page {
	return &view.Page{
		W: w, TTY: a.IO.OutTTY, Columns: a.IO.Columns, Style: a.Flags.time, UTC: a.Flags.utc,
		Command: a.Options.Command, Now: a.Now, Say: a.Say, NameOf: a.peerName, Automatic: a.IsAutomatic(),
		TypedName:   a.typedName,
		CommandLine: func(args string) string { return a.CommandLine(a.Options.Identity, args) },
	}
}
