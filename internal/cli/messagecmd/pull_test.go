package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// Unsent receipts are counted separately from packets that were not accepted.
func TestPullCountsUnsentReceiptsSeparately(t *testing.T) {
	t.Parallel()
	for want, r := range map[string]pullResult{
		"nothing new\n30 receipts did not reach the sender's relay: ace quarantine list\n":                                                                              {ReceiptsGivenUp: 30},
		"no new messages in the inbox\n1 packet not accepted: 1 rejected, 0 dropped, 0 quarantined\n":                                                                   {Rejected: 1},
		"no new messages in the inbox\n2 packets not accepted: 0 rejected, 0 dropped, 2 quarantined\n1 receipt did not reach the sender's relay: ace quarantine list\n": {Quarantined: 2, ReceiptsGivenUp: 1},
	} {
		var b strings.Builder
		r.Render(&view.Page{W: &b})
		if b.String() != want {
			t.Errorf("got %q, want %q", b.String(), want)
		}
	}
}

// The timeline of a message in the inbox says that only its receipt failed.
func TestTraceShowsAnUnsentReceipt(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.NewStage(t)
	s.Must("init", "--yes", "--no-publish")
	s.Must("status", "--offline") // creates the store
	const id = "4b0e4ee7-0000-4000-8000-000000000001"
	peer := "ace:sha256:" + strings.Repeat("0", 64)
	s.InStore("default", func(tx *store.Tx) error {
		m := store.Message{MessageID: id, Peer: peer, Type: "ace:text:1", Body: []byte("{}"), SentAt: 1700000000, ReceivedAt: 1700000000}
		if err := tx.AddMessage(m); err != nil {
			return err
		}
		return tx.AddAudit(store.Audit{At: 1700000100, Event: audit.MessageQuarantined, Code: "relay_unavailable", Peer: peer, MessageID: id})
	})
	got := s.Must("trace", id)
	if !strings.Contains(got, "its receipt could not be sent after several tries: relay_unavailable") || strings.Contains(got, "quarantined") {
		t.Errorf("%s", got)
	}
	if !strings.Contains(got, "ace why "+peer) {
		t.Errorf("no next step: %s", got)
	}
}
