package app_test

import (
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/apptest"
)

func TestAHoldKeepsOnlyTheEndpointsThatItCanReach(t *testing.T) {
	t.Parallel()
	relay, _ := apptest.StartRelay(t)
	u := apptest.NewUser(t, relay, "alice")
	expect := func(when string, want bool, e *core.Endpoint) {
		t.Helper()
		if _, err := e.Contacts(t.Context()); (err == nil) != want {
			t.Errorf("%s: open should be %t, and a read returns %v", when, want, err)
		}
	}
	reopen := func() *core.Endpoint {
		apptest.Must(t, u.ReloadSettings(t.Context()))
		return u.Endpoint()
	}

	first, releaseFirst := u.Endpoint(), u.Hold()
	second, third := reopen(), reopen()
	releaseThird := u.Hold()
	expect("a held endpoint", true, first)
	expect("one that replaced it during the hold", true, second)

	releaseFirst()
	expect("a released endpoint, during a later hold", false, first)
	expect("its replacement", false, second)

	u.Close()
	expect("a held endpoint after Close", true, third)
	releaseThird()
	expect("after the last release", false, third)
}
