package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/itchyny/gojq"

	"github.com/ace-toolkit/ace/internal/termtext"
)

// print writes the one answer of a command to standard output.
func (a *app) print(r result) error {
	if a.flags.json {
		return a.printJSON(r)
	}
	p := a.newPage(a.io.Out)
	if !a.io.OutTTY {
		r.text(p)
		return nil
	}
	var aligned bytes.Buffer
	columns := tabwriter.NewWriter(&aligned, 0, 8, 2, ' ', 0)
	p.w = columns
	r.text(p)
	if err := columns.Flush(); err != nil {
		return err
	}
	return a.writeAligned(aligned.Bytes(), p.headed)
}

// writeAligned writes columns that are aligned already: ink has no width, which
// the aligning would not know.
func (a *app) writeAligned(text []byte, headed bool) error {
	if head, rest, ok := bytes.Cut(text, []byte("\n")); ok && headed {
		_, err := fmt.Fprintf(a.io.Out, "%s\n%s", a.paint(inkHead, string(head), a.io.OutTTY), rest)
		return err
	}
	_, err := a.io.Out.Write(text)
	return err
}

// printJSON writes one JSON document on one line, after --fields and --jq.
func (a *app) printJSON(v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if len(a.flags.fields) == 0 && a.flags.query == nil {
		return a.writeJSON(data)
	}
	var doc any
	if err := json.Unmarshal(data, &doc); err != nil {
		return err
	}
	if len(a.flags.fields) > 0 {
		doc = selectFields(doc, a.flags.fields)
	}
	if a.flags.query != nil {
		return a.printQuery(doc)
	}
	if data, err = json.Marshal(doc); err != nil {
		return err
	}
	return a.writeJSON(data)
}

func (a *app) writeJSON(data []byte) error {
	_, err := fmt.Fprintf(a.io.Out, "%s\n", termtext.JSON(data))
	return err
}

// printQuery writes what --jq makes of a document: the strings themselves, made
// safe where a terminal would act on them, and the rest as JSON.
func (a *app) printQuery(doc any) error {
	iter := a.flags.query.Run(doc)
	for {
		v, ok := iter.Next()
		if !ok {
			return nil
		}
		if halt, isHalt := v.(*gojq.HaltError); isHalt && halt.Value() == nil {
			return nil
		}
		if err, isErr := v.(error); isErr {
			return usagef("--jq: %v", err)
		}
		text, isString := v.(string)
		if !isString {
			data, err := gojq.Marshal(v)
			if err != nil {
				return err
			}
			text = string(termtext.JSON(data))
		}
		if isString && a.io.OutTTY {
			text = termtext.Text(text)
		}
		if _, err := fmt.Fprintln(a.io.Out, text); err != nil {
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

// printList is print for a list, which may be asked to fail when it is empty.
func (a *app) printList(r result, length int, failEmpty bool) error {
	if err := a.print(r); err != nil {
		return err
	}
	if length == 0 && failEmpty {
		return &statusError{exitEmpty, codeEmpty, errors.New("nothing found")}
	}
	return nil
}

// newPage returns a page that writes to w in the style of standard output.
func (a *app) newPage(w io.Writer) *page {
	return &page{
		w: w, TTY: a.io.OutTTY, Columns: a.io.Columns, Style: a.flags.time, UTC: a.flags.utc,
		Command: a.Options.Command, Now: a.Now, Say: a.say,
	}
}
