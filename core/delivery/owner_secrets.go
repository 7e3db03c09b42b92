package delivery

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/secretscan"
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
		content := &blobReader{ctx: ctx, blob: blob, parts: filepart.Count(f.Size)}
		found, member, err := secretscan.FirstInFile(content, f.Size)
		if member != "" {
			return describeSecret(found, fmt.Sprintf("%.200q in the archive", member)), err
		}
		return describeSecret(found, "the file"), err
	})
}

// blobReader reads the parts of a stored file in order.
type blobReader struct {
	ctx         context.Context
	blob        *store.Blob
	next, parts int64
	unread      bytes.Buffer
}

func (r *blobReader) Read(p []byte) (int, error) {
	if r.unread.Len() == 0 && r.next < r.parts {
		if err := context.Cause(r.ctx); err != nil {
			return 0, err
		}
		if err := r.blob.Use(r.next, func(data []byte) { r.unread.Write(data) }); err != nil {
			return 0, err
		}
		r.next++
	}
	return r.unread.Read(p)
}

func describeSecret(f secretscan.Finding, place string) string {
	if f.Kind == "" {
		return ""
	}
	return fmt.Sprintf("%s in line %d of %s", f.Kind, f.Line, place)
}
