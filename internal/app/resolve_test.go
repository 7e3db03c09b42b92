package app_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/view"
)

func TestResolveAcceptsEveryFormOfAPeer(t *testing.T) {
	t.Parallel()
	alice, bob := contacts(t)
	id := bob.ACEID()
	digits := strings.TrimPrefix(id, "ace:sha256:")
	for _, typed := range []string{id, strings.ToUpper(id), " " + id + "\r", digits[:12], view.ShortID(id), "bob", bob.handle(), strings.ToUpper(bob.handle())} {
		if got, err := alice.ResolveOther(t.Context(), typed); got != id || err != nil {
			t.Errorf("ResolveOther(%q) = %q, %v; want bob's ID", typed, got, err)
		}
	}
	for typed, want := range map[string]int{
		"carol":        apperr.ExitNoPeer,
		"0123456789ab": apperr.ExitUsage,
		alice.ACEID():  apperr.ExitUsage,
		alice.handle(): apperr.ExitUsage,
		strings.Replace(bob.handle(), "bob", "carol", 1): apperr.ExitNoPeer,
	} {
		if _, err := alice.ResolveOther(t.Context(), typed); apperr.ExitOf(err) != want {
			t.Errorf("ResolveOther(%q) fails with status %d (%v), want %d", typed, apperr.ExitOf(err), err, want)
		}
	}
}

func TestAHandleAtTheOwnRelayDoesNotCaptureAContactsName(t *testing.T) {
	t.Parallel()
	home, _ := startRelay(t)
	other, _ := startRelay(t)
	alice, bob := newUser(t, home, "alice"), newUser(t, other, "bob")
	alice.connect(bob)
	// The words are the contact's handle, its petname in lower case, and its petname mistyped.
	must(t, alice.Endpoint().SetName(t.Context(), bob.ACEID(), "Robert"))
	for _, word := range []string{"bob", "robert", "robret"} {
		stranger := newUser(t, home, word)
		for _, when := range []string{"before", "after"} {
			want := "" // a refusal
			if word == "robert" && when == "before" {
				want = bob.ACEID()
			}
			if got, err := alice.Resolve(t.Context(), word); got != want || (err == nil) != (want != "") {
				t.Errorf("%s the stranger is looked up, %q is %q, %v; want %q", when, word, got, err, want)
			}
			if got, err := alice.Resolve(t.Context(), stranger.handle()); got != stranger.ACEID() || err != nil {
				t.Errorf("Resolve(%q) = %q, %v; want the stranger's ID", stranger.handle(), got, err)
			}
		}
	}
	if got, err := alice.Resolve(t.Context(), "Robert"); got != bob.ACEID() || err != nil {
		t.Errorf("Resolve(Robert) = %q, %v; want the contact's ID", got, err)
	}
}

func TestResolveRequesterMatchesAPendingRequest(t *testing.T) {
	t.Parallel()
	relay, _ := startRelay(t)
	alice, bob := newUser(t, relay, "alice"), newUser(t, relay, "bob")
	_, err := alice.Connect(t.Context(), app.ConnectRequest{Peer: bob.ACEID()})
	must(t, err)
	bob.pull()
	if got, err := bob.ResolveRequester(t.Context(), view.ShortID(alice.ACEID())); got != alice.ACEID() || err != nil {
		t.Errorf("ResolveRequester = %q, %v; want alice's ID", got, err)
	}
}
