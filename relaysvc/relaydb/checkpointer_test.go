package relaydb

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// fill writes a text into the database.
func fill(t *testing.T, d *DB, id int, text string) {
	t.Helper()
	if err := d.write(context.Background(), func(t *tx) error {
		_, err := t.exec("INSERT INTO bodies (id, packet) VALUES (?, ?)", id, []byte(text))
		return err
	}); err != nil {
		t.Error(err)
	}
}

// TestLogStaysShort continuously writes many times the write-ahead log's limit,
// with concurrent reads.
func TestLogStaysShort(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	ctx := context.Background()
	d := newStore(t)
	d.checkpointer.limit = 256 // set while the checkpointer is still idle
	if err := d.Register(ctx, Registration{ACEID: "alice", KELEnd: "end", KEL: []byte("[]"), Network: "n"}, nil); err != nil {
		t.Fatal(err)
	}
	text := strings.Repeat("x", 100_000)
	var longest atomic.Int64
	var group sync.WaitGroup
	for n := range 4 {
		group.Go(func() {
			for k := range 200 {
				if d.checkpointer.pages.Load() > 8192 && longest.Load() <= 32<<20 {
					// The log is at half of its bound, so the checkpointer or a reader
					// has been starved of CPU. Slow down, so that the other half lasts
					// for seconds.
					time.Sleep(250 * time.Millisecond)
				}
				fill(t, d, 1+k+1000*n, text)
				_, _ = d.Entries(ctx, Span{ACEID: "alice", Incarnation: 1, Entries: 1, Bytes: 1}, func(Entry) bool { return true })
				longest.Store(max(longest.Load(), sizeOf(d.path+"-wal")))
			}
		})
	}
	group.Wait()
	// 80 MB were written. Readers may have blocked a few checkpoints.
	if n := longest.Load(); n > 32<<20 {
		t.Fatalf("the log has %d bytes", n)
	}
	if longest.Load() == 0 {
		t.Fatal("there is no log: the test shows nothing")
	}
}

// TestLogRestartsDespiteOverlappingReaders writes while overlapping readers leave no gap. The
// write-ahead log must still restart repeatedly.
func TestLogRestartsDespiteOverlappingReaders(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	d := newStore(t)
	d.checkpointer.limit = 64
	if err := d.Register(ctx, Registration{ACEID: "alice", KELEnd: "end", KEL: []byte("[]"), Network: "n"}, nil); err != nil {
		t.Fatal(err)
	}
	stop, stopped := make(chan struct{}), make(chan error)
	go func() { stopped <- d.takeTurns(ctx, stop) }()
	text := strings.Repeat("x", 30_000)
	deadline := time.Now().Add(2 * time.Minute)
	for n, begun := 0, 0; begun < 3; n++ {
		if time.Now().After(deadline) {
			t.Errorf("the log restarted %d times and has %d bytes", begun, sizeOf(d.path+"-wal"))
			break
		}
		pages := d.checkpointer.pages.Load()
		fill(t, d, 1+n, text)
		if d.checkpointer.pages.Load() < pages {
			begun++
		}
	}
	close(stop)
	if err := <-stopped; err != nil {
		t.Fatal(err)
	}
}

// takeTurns runs overlapping read transactions until stop is closed.
func (d *DB) takeTurns(ctx context.Context, stop <-chan struct{}) error {
	var before *conn
	defer func() { d.readers.give(before) }()
	for {
		c, err := d.readers.take(ctx)
		if err != nil {
			return err
		}
		for _, text := range []string{"BEGIN", "SELECT count(*) FROM relay"} {
			if err := c.Command(text); err != nil {
				return err
			}
		}
		if before != nil {
			if err := before.Command("ROLLBACK"); err != nil {
				return err
			}
			d.readers.give(before)
		}
		before = c
		select {
		case <-stop:
			return c.Command("ROLLBACK")
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// TestReaderInTheWay holds a read transaction open, as a backup does. Writes
// and sweeps continue, and the log is truncated once the reader ends.
func TestReaderInTheWay(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	d := newStore(t)
	d.checkpointer.limit = 16
	if err := d.Register(ctx, Registration{ACEID: "alice", KELEnd: "end", KEL: []byte("[]"), Network: "n"}, nil); err != nil {
		t.Fatal(err)
	}
	c, err := d.readers.take(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"BEGIN", "SELECT count(*) FROM identities"} {
		if err := c.Command(text); err != nil {
			t.Fatal(err)
		}
	}
	text := strings.Repeat("find me ", 3000)
	for n := range 50 {
		fill(t, d, 1+n, text)
	}
	if err := d.write(ctx, func(t *tx) error { _, err := t.exec("DELETE FROM bodies"); return err }); err != nil {
		t.Fatal(err)
	}
	swept := make(chan error, 1)
	go func() { swept <- d.Sweep(ctx, 2) }()
	for d.checkpointer.since.Load() == 0 || len(d.checkpointer.erasing) > 0 {
		time.Sleep(time.Millisecond)
	}
	if err := c.Command("ROLLBACK"); err != nil {
		t.Fatal(err)
	}
	d.readers.give(c)
	if err := <-swept; err != nil {
		t.Fatal(err)
	}
	if d.checkpointer.since.Load() != 0 {
		t.Error("the checkpointer goes on emptying the log")
	}
	for _, suffix := range []string{"", "-wal"} {
		if data, err := os.ReadFile(d.path + suffix); err != nil || strings.Contains(string(data), "find me find me") {
			t.Errorf("%q: expired bytes are still there (%v)", suffix, err)
		}
	}
}

// TestEraseEndsWithTheStore closes the store while a truncation of the log
// waits for a reader.
func TestEraseEndsWithTheStore(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	d := newStore(t)
	c, err := d.readers.take(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"BEGIN", "SELECT count(*) FROM identities"} {
		if err := c.Command(text); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Register(ctx, Registration{ACEID: "alice", KELEnd: "end", KEL: []byte("[]"), Network: "n"}, nil); err != nil {
		t.Fatal(err)
	}
	erased := make(chan error)
	go func() { erased <- d.checkpointer.erase(ctx) }()
	for d.checkpointer.since.Load() == 0 {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(20 * time.Millisecond) // let the checkpointer start on it
	closed := make(chan error)
	go func() { closed <- d.Close() }()
	if err := <-erased; !errors.Is(err, errClosed) {
		t.Errorf("got %v", err)
	}
	if err := c.Command("ROLLBACK"); err != nil {
		t.Error(err)
	}
	d.readers.give(c)
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

// TestLogIsMovedInSteps checks that pages are checkpointed before the log
// reaches its limit, so that restarting the log is cheap.
func TestLogIsMovedInSteps(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	d := newStore(t)
	d.checkpointer.step = 64
	if err := d.Register(ctx, Registration{ACEID: "alice", KELEnd: "end", KEL: []byte("[]"), Network: "n"}, nil); err != nil {
		t.Fatal(err)
	}
	text := strings.Repeat("find me ", 10_000)
	for n := range 25 { // 2 MB
		fill(t, d, 1+n, text)
	}
	for deadline := time.Now().Add(time.Minute); sizeOf(d.path) < 1<<20; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("nothing is moved")
		}
	}
	if n := d.checkpointer.pages.Load(); n == 0 || n >= d.checkpointer.limit {
		t.Fatalf("the log has %d pages: it restarted", n)
	}
}

// TestLimitsFollowThePageSize opens a new store and one with the larger pages of earlier
// releases. Both checkpoint after the same number of bytes.
func TestLimitsFollowThePageSize(t *testing.T) {
	t.Parallel()
	earlier := filepath.Join(t.TempDir(), "data", "relay.db")
	if err := prepareFiles(earlier); err != nil {
		t.Fatal(err)
	}
	c, err := openConn(earlier)
	if err != nil {
		t.Fatal(err)
	}
	err = c.Script(strings.TrimPrefix(createScript(1, 0), setPageSize))
	c.Close()
	if err != nil {
		t.Fatal(err)
	}
	for path, pageSize := range map[string]int64{earlier: 4096, filepath.Join(t.TempDir(), "data", "relay.db"): 2048} {
		d, err := Open(t.Context(), path, 1)
		if err != nil {
			t.Fatal(err)
		}
		if k := d.checkpointer; k.step*pageSize != stepBytes || k.limit*pageSize != logBytes {
			t.Errorf("pages of %d bytes: a step has %d pages and the log %d", pageSize, k.step, k.limit)
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}
}
