package store

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestEarlierBackupsAbandonOnlyUnapprovedMessages(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "store.db")
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	run := func(statement string, args ...any) {
		t.Helper()
		if _, err := db.Exec(statement, args...); err != nil {
			t.Fatal(err)
		}
	}
	migrate := func(from, to int) {
		for _, name := range migrations[from:to] {
			source, err := sources.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			run(string(source))
		}
		run(fmt.Sprint("PRAGMA user_version = ", to))
	}
	checkStopped := func() {
		t.Helper()
		stopped, err := StoppedByBackup(t.Context(), path)
		if want := []Stopped{{"queued", "p", "t", ""}, {"approved", "p", "t", ""}, {"held", "p", "t", ""}}; err != nil || !slices.Equal(stopped, want) {
			t.Errorf("stopped: %v, %v", stopped, err)
		}
	}
	migrate(0, restoredVersion-1)
	for _, row := range [][]any{
		{"queued", 0, 0, lastErrorBackup}, {"approved", 1, 1, lastErrorBackup}, {"held", 1, 0, lastErrorBackup}, {"abandoned", 0, 0, ""},
	} {
		run("INSERT INTO outbox ("+`message_id, held_at, attempts, last_error, peer, sealed, type, thread_id, request_id, created_at, state,
			first_attempt_at, next_attempt_at, claimed_until, prekey, prekey_is_peer, relay, settled_at, abandoned, remote_code)
			VALUES (?, ?, ?, ?, 'p', x'00', 't', '', '', 1, 'expired', 0, 0, 0, '', 0, '', 2, 1, '')`, row...)
	}
	checkStopped()
	migrate(restoredVersion-1, len(migrations))
	checkStopped()
	got := texts(t, db, "SELECT message_id FROM outbox WHERE abandoned ORDER BY seq")
	if !slices.Equal(got, []string{"held", "abandoned"}) {
		t.Errorf("abandoned: %v", got)
	}
}
