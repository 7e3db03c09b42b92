package doctorcmd

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// queued inserts a pending outbox entry.
func queued(s *clitest.Stage, attempts int, first, next int64) {
	s.T.Helper()
	s.Sql(fmt.Sprintf(`INSERT INTO outbox (message_id, peer, sealed, type, thread_id, request_id, created_at, state, attempts, first_attempt_at, next_attempt_at)
		VALUES ('4b0e4ee7-0000-4000-8000-00000000000%d', 'ace:sha256:00', x'7b7d', 'ace:text:1', '', '', 1, 'pending', %d, %d, %d)`, attempts, attempts, first, next))
}

func TestDoctorOfTheStore(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	now := time.Now().Unix()
	away := func(s *clitest.Stage) {
		for _, beside := range []string{"", "-wal", "-shm"} {
			clitest.Must(s.T, os.RemoveAll(s.At("store.db"+beside)))
		}
	}
	fill := func(n int) func(*clitest.Stage) {
		return func(s *clitest.Stage) {
			s.Sql(fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < %d)
				INSERT INTO message (message_id, peer, type, thread_id, sealed, sent_at, received_at) SELECT printf('%%08x', i), 'p', 't', '', x'7b7d', 1, 1 FROM n`, n))
		}
	}
	empty := func(s *clitest.Stage) { s.Sql("UPDATE message SET handled = 1") }
	all := []scenario{
		{name: "damaged", code: "store", severity: severityProblem, repair: away, cause: func(s *clitest.Stage) {
			s.Must("status")
			f, err := os.OpenFile(s.At("store.db"), os.O_WRONLY, 0)
			clitest.Must(s.T, err)
			for page := int64(2); page < 40; page++ {
				_, err = f.WriteAt(make([]byte, 512), page*4096)
				clitest.Must(s.T, err)
			}
			clitest.Must(s.T, f.Close())
		}},
		{name: "no store", code: "store", severity: severityProblem, repair: away, cause: func(s *clitest.Stage) {
			away(s)
			clitest.Must(s.T, os.WriteFile(s.At("store.db"), make([]byte, 8192), 0o600))
			clitest.Must(s.T, os.WriteFile(s.At("store.db"), []byte("this is not a database, and has never been one. It only lies there."+strings.Repeat(" ", 512)), 0o600))
		}},
		{name: "newer", code: "store", severity: severityProblem, cause: func(s *clitest.Stage) { s.Sql("PRAGMA user_version = 99") }, repair: away},
		{name: "older", code: "store", severity: severityNotice, cause: func(s *clitest.Stage) {
			away(s)
			clitest.Must(s.T, os.WriteFile(s.At("store.db"), nil, 0o600))
			s.Sql("PRAGMA user_version = 0") // a database without a schema
		}},
		{name: "emptied", code: "store", severity: severityProblem, repair: away, cause: func(s *clitest.Stage) {
			clitest.Must(s.T, os.Truncate(s.At("store.db"), 0))
		}},
		{name: "removed", code: "store_lost", severity: severityWarning, cause: away, repair: func(s *clitest.Stage) {
			if examine(s).has("store_lost", severityWarning) == nil {
				s.T.Error("the loss is forgotten once the new store exists")
			}
			s.Ahead.Store(2 * clitest.Day)
		}},
		{name: "of another", code: "store", severity: severityProblem, repair: away, cause: func(s *clitest.Stage) {
			s.Sql("UPDATE note SET value = 'ace:sha256:00' WHERE name = 'identity'")
		}},
		{name: "long log", code: "store_log", severity: severityWarning, cause: func(s *clitest.Stage) {
			s.Sql("PRAGMA wal_autocheckpoint = 0", "INSERT OR REPLACE INTO note VALUES ('x', hex(zeroblob(9000000)))")
		}},
		{name: "nearly full", code: "inbox_full", severity: severityWarning, repair: empty, cause: fill(80_000)},
		{name: "full", code: "inbox_full", severity: severityProblem, repair: empty, cause: fill(100_000)},
		{name: "ending", code: "outbox_ending", severity: severityWarning,
			cause:  func(s *clitest.Stage) { queued(s, 1, now-wire.OfflineWindowSeconds+3600, now+3600) },
			repair: func(s *clitest.Stage) { s.Sql("UPDATE outbox SET state = 'expired', settled_at = 2") }},
		{name: "damaged rows", code: "damaged_rows", severity: severityWarning,
			cause: func(s *clitest.Stage) {
				s.Damage("default", func(tx *store.Tx) error {
					return tx.AddMessage(store.Message{MessageID: "1", Peer: "p", Body: []byte("{}"), ReceivedAt: now})
				})
			},
			repair: func(s *clitest.Stage) { s.Sql("DELETE FROM message") }},
		{name: "quarantine", code: "quarantine", severity: severityNotice, cause: func(s *clitest.Stage) { s.Quarantine("default", `{}`) },
			repair: func(s *clitest.Stage) { s.Must("quarantine", "drop", "1", "--yes") }},
		{name: "clock a little back", code: "clock_set_back", severity: severityWarning,
			cause: func(s *clitest.Stage) { s.Ahead.Store(-200) }, repair: func(s *clitest.Stage) { s.Ahead.Store(0) }},
		{name: "clock back", code: "clock_set_back", severity: severityProblem,
			cause: func(s *clitest.Stage) {
				s.Sql(fmt.Sprintf("INSERT INTO message (message_id, peer, type, thread_id, sealed, sent_at, received_at, handled) VALUES ('1', 'p', 't', '', x'7b7d', 1, %d, 1)", now+1000))
			},
			repair: func(s *clitest.Stage) { s.Ahead.Store(1000) }},
	}
	for i := range all {
		cause := all[i].cause
		all[i].cause = func(s *clitest.Stage) { s.Must("status", "--offline"); cause(s) }
	}
	runScenarios(t, false, all)
}

// The suggested fix performs overdue and postponed attempts.
func TestDoctorOfAnOverdueOutbox(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev")
	bob := s.Befriend()
	for code, next := range map[string]int64{"outbox_overdue": -3 * 3600, "outbox_postponed": 3 * 86400} {
		checkScenario(s, scenario{code: code, severity: severityWarning, cause: func(s *clitest.Stage) {
			s.Must("send", bob, "hello", "--no-attempt")
			s.Sql(fmt.Sprintf("UPDATE outbox SET next_attempt_at = %d", time.Now().Unix()+next))
		}})
	}
}

// ace wait skips a damaged message and still returns later ones.
func TestWaitPassesOverDamage(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Relay()
	s.Must("init", "--yes", "--relay", "dev")
	bob := s.Befriend()
	s.Damage("bob", func(tx *store.Tx) error {
		return tx.AddMessage(store.Message{MessageID: "1", Peer: "p", Type: "ace:text:1", Body: []byte("{}"), ReceivedAt: time.Now().Unix()})
	})
	if r := s.Try("--as", "bob", "wait", "message", "--timeout", "1ns", "--fail-empty"); r.Status != apperr.ExitEmpty {
		t.Errorf("status %d: %s", r.Status, r.Out)
	}
	s.Must("send", bob, "hello")
	if got := s.Must("--as", "bob", "wait", "message", "--jq", ".untrusted.body.message"); got != "hello" {
		t.Errorf("got %q", got)
	}
}

// The error for a newer store is not retryable and does not blame the disk.
func TestStoreOfANewerAce(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	s.Must("inbox", "list")
	s.Sql("PRAGMA user_version = 99")
	r := s.Try("inbox", "list", "--json")
	if r.Status != apperr.ExitStorage || strings.Contains(r.Err, "disk") {
		t.Errorf("status %d: %s", r.Status, r.Err)
	}
	for _, want := range []string{`"code":"storage_failed"`, `"retryable":false`, `has schema version 99, but this release supports up to `, `written by a newer release of ace`, `"hint":"update ace, or`} {
		if !strings.Contains(r.Err, want) {
			t.Errorf("lacks %s: %s", want, r.Err)
		}
	}
}
