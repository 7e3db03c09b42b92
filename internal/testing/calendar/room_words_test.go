package calendar_test

import "testing"

func TestNoticesNameAPostByItsOwnID(t *testing.T) {
	t.Parallel()
	ann := newWorld(t).team("ann", "eve", "bob")[0]
	id := ann.must("send", "team", "short-lived", "--expire", "60h", "--jq", ".post_id")[:8]
	ann.on(3, ann)
	ann.wasTold("message "+id+" to ", 2)
	ann.wasTold("outbox retry "+id, 2)
	wantCount(t, "the agent's notice", ann.must("wait", "news", "--cursor", "new", "--timeout", "20s"), "is post "+id, 1)
	ann.must("outbox", "retry", id)
}

func TestReturningMemberIsToldThatItsPostsAreQueued(t *testing.T) {
	t.Parallel()
	members := newWorld(t).team("ann", "eve")
	eve := members[1]
	eve.on(35, eve)
	status := eve.must("status", "--width", "900")
	wantCount(t, "the status", status, "so your messages to it are queued; this member of team cannot be reached yet; if one of you was away", 1)
	wantCount(t, "the status", status, "you cannot write", 0)
}

func TestSendOnTheOldMachineWarnsOfTheNewOne(t *testing.T) {
	t.Parallel()
	old := newWorld(t).team("ann", "bob")[1]
	moved := old.move()
	old.Ahead.Store(2 * day)
	old.post("by habit")
	old.wasTold(elsewhere, 1)
	old.must("publish", "--force")
	old.post("on purpose")
	old.wasTold(elsewhere, 1)
	moved.wasTold(elsewhere, 0)
}
