package ownerfile_test

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

func TestWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "lock")
		first, err := ownerfile.Acquire(path, "first", 1)
		if err != nil {
			t.Fatal(err)
		}
		acquire := func() (*ownerfile.Lock, error) { return ownerfile.Acquire(path, "second", 2) }
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		for ctx, want := range map[context.Context]time.Duration{t.Context(): time.Second, cancelled: 0} {
			start := time.Now()
			_, err := ownerfile.Wait(ctx, time.Second, acquire)
			f, ok := errors.AsType[*fault.Error](err)
			if !ok || f.Holder == nil || f.Holder.Command != "first" || time.Since(start).Truncate(time.Second) != want {
				t.Errorf("after %s, want %s: %v", time.Since(start), want, err)
			}
		}
		time.AfterFunc(time.Second, func() { first.Release() })
		second, err := ownerfile.Wait(t.Context(), time.Minute, acquire)
		if err != nil {
			t.Fatal(err)
		}
		second.Release()
	})
}
