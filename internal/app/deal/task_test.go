package deal

import (
	"slices"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/wire"
)

func TestTaskFormsMatchTheSchemasAndShowTheVersion(t *testing.T) {
	t.Parallel()
	for _, m := range task.Manifest().Messages {
		i := slices.IndexFunc(taskForms, func(f Form) bool { return f.Type == m.Type })
		if i < 0 {
			t.Fatalf("%s has no form", m.Type)
		}
		form := taskForms[i]
		body, err := form.Body(slices.Repeat([]string{"x"}, len(form.Fields)), 0)
		if err != nil {
			t.Fatal(err)
		}
		var want []Term
		if _, ok := (task.Status{}).VersionFor(m.Type); ok {
			body, want = body.With("version", wire.NewInt(7)), []Term{{Label: "Version", Value: "7"}}
		} else if m.Type == task.Invite {
			want = []Term{{Label: "Version", Value: "1"}}
		}
		for _, field := range form.Fields {
			want = append(want, Term{Label: field.Label, Value: "x"})
		}
		if err := m.Schema.Match(body); err != nil {
			t.Errorf("%s: %v", form.Title, err)
		}
		if got := Terms(m.Type, body, time.UTC); !slices.Equal(got, want) {
			t.Errorf("%s: terms %v, want %v", form.Title, got, want)
		}
	}
}
