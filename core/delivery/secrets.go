package delivery

import (
	"context"
	"fmt"
	"sync"

	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/secretscan"
)

// secretSearch describes the first secret in some content, as in "a GitHub token in line 3
// of the text", or returns "". The policy calls it only if it restricts secrets.
type secretSearch func() (string, error)

func noSecret() (string, error) { return "", nil }

// searchMessage searches what the sender of a message wrote, and then its file. It does
// so at most once.
func searchMessage(threadID string, body wire.Value, file secretSearch) secretSearch {
	return sync.OnceValues(func() (string, error) {
		if found := secretIn(body, "the body"); found != "" {
			return found, nil
		}
		// A format may span a member's name and its value.
		if found := secretscan.First(body.Canonical()); found.Kind != "" {
			return found.Kind + " in the body", nil
		}
		if found := secretscan.First([]byte(threadID)); found.Kind != "" {
			return found.Kind + " in the thread ID", nil
		}
		return file()
	})
}

// secretIn searches the strings of a value. The result quotes no name of a member, because
// the sender chooses those too.
func secretIn(v wire.Value, place string) string {
	if text, ok := v.AsString(); ok {
		return describeSecret(secretscan.First([]byte(text)), place)
	}
	for _, m := range v.Members() {
		place := "a string in the body"
		switch m.Key {
		case "message":
			place = "the text"
		case "caption":
			place = "the caption"
		}
		if found := secretIn(m.Value, place); found != "" {
			return found
		}
	}
	for _, item := range v.Items() {
		if found := secretIn(item, "a string in the body"); found != "" {
			return found
		}
	}
	return ""
}

// searchFile searches the stored copy of an outgoing file, at most once.
func searchFile(ctx context.Context, s *store.Store, f store.File) secretSearch {
	if f.Size == 0 {
		return noSecret
	}
	return sync.OnceValues(func() (string, error) {
		blob, err := s.OpenBlob(f)
		if err != nil {
			return "", err
		}
		defer blob.Close()
		var search secretscan.Search
		for part, found := int64(0), false; part < filepart.Count(f.Size) && !found && err == nil; part++ {
			if err = context.Cause(ctx); err == nil {
				err = blob.Use(part, func(data []byte) { found = search.Add(data) })
			}
		}
		return describeSecret(search.Finish(), "the file"), err
	})
}

func describeSecret(f secretscan.Finding, place string) string {
	if f.Kind == "" {
		return ""
	}
	return fmt.Sprintf("%s in line %d of %s", f.Kind, f.Line, place)
}
