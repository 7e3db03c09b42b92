package app_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestOpenNeedsARelayOnlyOnline(t *testing.T) {
	t.Parallel()
	a := apptest.NewApp(t)
	apptest.Create(t, a, "", "alice", nil)
	for mode, want := range map[app.Mode]int{app.Local: apperr.ExitOK, app.Signing: apperr.ExitOK, app.Online: apperr.ExitUsage} {
		s, err := a.Open(t.Context(), "alice", mode)
		if err == nil {
			s.Close()
		}
		if apperr.ExitOf(err) != want {
			t.Errorf("mode %d: status %d (%v), want %d", mode, apperr.ExitOf(err), err, want)
		}
	}
	if _, err := a.Open(t.Context(), "bob", app.Local); !errors.Is(err, fault.IdentityUnavailable) {
		t.Errorf("opening a missing identity: %v, want identity_unavailable", err)
	}
}

func TestOpenSessionChecksThePassphrase(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	a := apptest.NewApp(t)
	id := apptest.Create(t, a, "", "alice", []byte("the right one"))
	if _, err := a.OpenSession(t.Context(), id, []byte("a wrong one")); !errors.Is(err, fault.IdentityUnavailable) {
		t.Errorf("a wrong passphrase: %v, want identity_unavailable", err)
	}
	s, err := a.OpenSession(t.Context(), id, []byte("the right one"))
	apptest.Must(t, err)
	s.Close()
}

const denyAll = `policy.rules = [{ do = "deny" }]`

// A long-running front end must not open a session under the rules that it read at its start.
func TestOpenReadsTheRulesAgain(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	alice.Configure("[policy")
	if _, err := alice.App().Open(t.Context(), "alice", app.Local); err == nil {
		t.Error("Open ignored an invalid configuration")
	}
	alice.Configure(denyAll)
	alice.Open("alice")
	if _, err := send.New(alice.Session).Send(t.Context(), text(bob.ACEID(), "denied")); !errors.Is(err, fault.NotPermitted) {
		t.Errorf("a send after the rule was added: %v, want not_permitted", err)
	}
}

func TestRunReloadsChangedRules(t *testing.T) {
	testsize.Concurrent(t)
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	alice.Configure(denyAll)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var reloaded atomic.Bool
	err := alice.Run(ctx, app.RunOptions{}, func(e app.Event) {
		if e.ConfigReloaded {
			reloaded.Store(true)
			cancel()
		}
	})
	if !reloaded.Load() {
		t.Fatalf("Run returned %v without reloading the configuration", err)
	}
	if _, err := send.New(alice.Session).Send(t.Context(), text(bob.ACEID(), "denied")); !errors.Is(err, fault.NotPermitted) {
		t.Errorf("a send after the reload: %v, want not_permitted", err)
	}
}

func text(to, message string) send.Request {
	return send.Request{To: to, Body: wire.NewObject(wire.M("message", wire.NewString(message)))}
}
