package command

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// printSchema prints the JSON Schema of a command's results.
func (a *Invocation) printSchema(answers []any) error {
	schema := view.SchemaOf(answers)
	schema["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	schema["title"] = a.Options.Command
	text, err := json.MarshalIndent(schema, "", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.IO.Out, "%s\n", text)
	return err
}

// checkFields rejects an unknown member in --fields, which would otherwise look like
// a missing value.
func (a *Invocation) checkFields(answers []any) error {
	names := view.FieldNames(answers)
	for _, f := range a.Flags.fields {
		if slices.Contains(names, f) {
			continue
		}
		err := apperr.Usagef("--fields: %s has no JSON member %q", a.Options.Command, f)
		if near := config.Nearest(f, names); near != "" {
			return apperr.SetHint(err, "did you mean %s?", near)
		}
		return apperr.SetHint(err, "--fields help lists them")
	}
	return nil
}

// printFields lists the members that --fields takes.
func (a *Invocation) printFields(answers []any) error {
	for _, name := range view.FieldNames(answers) {
		if _, err := fmt.Fprintln(a.IO.Out, name); err != nil {
			return err
		}
	}
	return nil
}
