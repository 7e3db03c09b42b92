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

// searchMessage returns a search of a message's body, its thread ID and then its file. The search
// runs at most once.
func searchMessage(threadID string, body wire.Value, inFile secretSearch) secretSearch {
	return sync.OnceValues(func() (string, error) {
		if found := secretIn(body, "the body"); found != "" {
			return found, nil
		}

		// The pattern of a secret may span a member's name and its value.
		if found := secretscan.First(body.Canonical()); found.Kind != "" {
			return found.Kind + " in the body", nil
		}

		if found := secretscan.First([]byte(threadID)); found.Kind != "" {
			return found.Kind + " in the thread ID", nil
		}
		return inFile()
	})
}

// secretIn returns the first result of [secretscan.DescribeAll], or "".
func secretIn(value wire.Value, place string) string {
	secrets := secretscan.DescribeAll(value, place)
	if len(secrets) == 0 {
		return ""
	}
	return secrets[0]
}

// searchFile returns a search of the stored copy of an outgoing file. The search runs at most once.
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
		if err != nil {
			return "", err
		}

		if member != "" {
			return found.Describe(fmt.Sprintf("%.200q in the archive", member)), nil
		}
		return found.Describe("the file"), nil
	})
}

// blobReader reads the parts of a stored file in order.
type blobReader struct {
	ctx    context.Context
	blob   *store.Blob
	parts  int64        // the number of parts
	next   int64        // the index of the next part to load
	unread bytes.Buffer // the rest of the current part
}

func (r *blobReader) Read(p []byte) (int, error) {
	needsNextPart := r.unread.Len() == 0 && r.next < r.parts
	if needsNextPart {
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
