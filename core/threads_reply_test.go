package core_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestReplyDoesNotOvertakeReceipt(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	t.Run("alone", func(t *testing.T) { replyAfterLostReceipt(t, 0) })
	t.Run("behind a batch", func(t *testing.T) { replyAfterLostReceipt(t, 3) })
}

// replyAfterLostReceipt sends a reply behind the given number of texts.
func replyAfterLostReceipt(t *testing.T, texts int) {
	t.Parallel()
	r, inviter, invitee := proposedTask(t)
	offered := inviter.offers()
	r.stop()
	proposal := check(inviter.trade(invitee, task.Proposal, versionMember(2), termsMember()))
	if _, err := inviter.Attempt(t.Context(), proposal.MessageID); !errors.Is(err, fault.RelayUnavailable) {
		t.Fatal(err)
	}
	invitee.receiveDirect(onlyOffer(t, offered).Packet) // its receipt finds no relay
	r.serve(t, strings.TrimPrefix(r.url, "http://"))
	invitee.reopen(func(*core.Config) {}) // forgets that the relay failed

	for range texts {
		invitee.mustEnqueue(inviter, "x")
	}
	check(invitee.trade(inviter, task.Accept, versionMember(2)))
	check(invitee.RetryDue(t.Context()))
	inviter.reopen(func(*core.Config) {}) // forgets that the relay failed
	inviter.pull()
	if got := inviter.thread(invitee); task.State(got.State) != task.Accepted || got.Version != 2 {
		t.Errorf("the inviter has %+v", got)
	}
}
