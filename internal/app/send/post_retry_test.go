package send_test

import (
	"errors"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestRetryOfAPostSkipsARemovedMember(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	team := apptest.Team(t, "ann", "bob", "eve")
	ann, bob, eve, ctx := team[0], team[1], team[2], t.Context()
	apptest.Must(t, ann.Endpoint().SetName(ctx, eve.Endpoint().ACEID(), "evelyn")) // she stays a contact
	request := text("team", "confidential")
	request.QueueOnly = true
	post, sender := sendTo(t, ann, request), send.New(ann.Session)
	id, _ := room.ParseAddress(post.To)
	_, err := ann.Rooms().Remove(ctx, id, eve.Endpoint().ACEID())
	apptest.Must(t, err)
	retry := func() error {
		now, err := sender.Outgoing(ctx, post.MessageID)
		apptest.Must(t, err)
		post, err = sender.Retry(ctx, now)
		return err
	}
	apptest.Must(t, retry())
	bob.ExpectInbox("confidential")
	eve.ExpectInbox()
	ann.Receive()
	if err := retry(); !errors.Is(err, room.ErrMembershipEnded) || post.State != core.StateExpired {
		t.Errorf("with only the removed member's copy left, the post is %s: %v", post.State, err)
	}
}
