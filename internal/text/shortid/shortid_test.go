package shortid

import (
	"errors"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
)

func TestResolve(t *testing.T) {
	lookup := func(prefix string) (found []string, err error) {
		for _, record := range []string{"aaaaaaaa-1 bob", "aaaaaaaa-2 bob", "bbbbbbbb-1 bob", "bbbbbbbb-1 eve"} {
			if strings.HasPrefix(record, prefix) {
				found = append(found, record)
			}
		}
		return found, nil
	}
	identify := func(record string) (id, sender string) {
		id, sender, _ = strings.Cut(record, " ")
		return id, sender
	}

	if got, err := Resolve("aaaaaaaa-2", lookup, identify); err != nil || got != "aaaaaaaa-2 bob" {
		t.Errorf("a unique prefix gives %q, %v", got, err)
	}

	for _, c := range []struct {
		name, prefix, text string
		is                 error
	}{
		{"too short", "aaaaaaa", "first 8 characters", fault.InvalidArgument},
		{"not hex", "aaaa%aaaa", "not a message ID", fault.InvalidArgument},
		{"unknown", "cccccccc", "no message", ErrUnknown},
		{"two IDs", "aaaaaaaa", "more characters", ErrAmbiguous},
		{"two senders", "bbbbbbbb", "both bob and eve", ErrAmbiguous},
	} {
		_, err := Resolve(c.prefix, lookup, identify)
		if fault.CodeOf(err) != fault.InvalidArgument || !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.text)
		}
	}
}
