package advice

import "testing"

func TestRender(t *testing.T) {
	t.Parallel()
	a := New("the owner wrote: ace is \x1b[31mred",
		You.May("look", "why", "Ann's; bot"),
		Peer.Must("the peer must run", "pull"),
		You.Must("fetch", "pull"),
		Owner.Must("undo it", "contact", "unblock", "ann"),
		Operator.Must("the operator must then run", "relay", "gc"),
	)
	summary := New(a.Summary).String()
	if summary == a.Summary {
		t.Errorf("the control character remains in %q", summary)
	}

	const (
		look      = `; look: ace --as bob why 'Ann'\''s; bot'`
		peer      = "; the peer must run ace pull"
		tellOwner = "; an agent cannot change that, so tell the owner"
	)
	for role, want := range map[Role]string{
		Person: look + peer + "; fetch: ace --as bob pull; undo it: ace --as bob contact unblock ann" +
			"; the operator must then run ace relay gc",
		Agent: look + peer + "; fetch: ace --as bob pull" + tellOwner,
		Tool:  peer + "; for your owner: fetch: ace --as bob pull" + tellOwner,
	} {
		reader := Reader{Role: role, Command: func(args string) string { return "ace --as bob " + args }}
		if got := reader.Render(a); got != summary+want {
			t.Errorf("role %d reads %q", role, got)
		}
	}
}
