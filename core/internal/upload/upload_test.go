package upload_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/ace-toolkit/ace/core/internal/upload"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/relaysvc"
)

func wantError(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func TestPutGetRelease(t *testing.T) {
	t.Parallel()
	r := startRelay(t, relaysvc.Config{})
	alice, anyone := register(t, r.url), newUser(t, r.url, relayclient.Config{})
	if limit, err := anyone.Limit(t.Context(), r.url); err != nil || limit != 4<<30 {
		t.Fatalf("limit %d, %v", limit, err)
	}
	for _, size := range []int{1, 4095, 4096, 32<<10 + 1, 9<<20 + 17} {
		id, data := upload.NewID(), random(size)
		c := content(id, data)
		var done int64
		c.Progress = func(n int64) { done = n }
		must(t, alice.Put(t.Context(), r.url, c, now))
		if done != int64(size) {
			t.Errorf("progress ended at %d of %d", done, size)
		}
		must(t, alice.put(t, id, make([]byte, size))) // a complete upload never changes
		anyone.wantContent(t, id, data)
		for _, offset := range []int{size / 3, size} {
			rest, err := anyone.get(t, id, offset, size)
			if err != nil || !bytes.Equal(rest, data[offset:]) {
				t.Errorf("from %d of %d: %d bytes, %v", offset, size, len(rest), err)
			}
		}
		must(t, alice.Release(t.Context(), r.url, id, now()))
		must(t, alice.Release(t.Context(), r.url, id, now()))
		_, err := anyone.get(t, id, 0, size)
		wantError(t, err, upload.ErrGone)
	}
}
