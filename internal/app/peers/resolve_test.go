package peers_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/apptest"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestResolveAcceptsEveryFormOfAPeer(t *testing.T) {
	t.Parallel()
	alice, bob := apptest.Contacts(t)
	id := bob.ACEID()
	digits := strings.TrimPrefix(id, "ace:sha256:")
	for _, typed := range []string{id, strings.ToUpper(id), " " + id + "\r", digits[:12], view.ShortID(id), "bob", bob.Handle(), strings.ToUpper(bob.Handle())} {
		if got, err := peers.Of(alice.Session).ResolveOther(t.Context(), typed); got != id || err != nil {
			t.Errorf("ResolveOther(%q) = %q, %v; want bob's ID", typed, got, err)
		}
	}
	for typed, want := range map[string]int{
		"carol":        apperr.ExitNoPeer,
		"0123456789ab": apperr.ExitUsage,
		alice.ACEID():  apperr.ExitUsage,
		alice.Handle(): apperr.ExitUsage,
		strings.Replace(bob.Handle(), "bob", "carol", 1): apperr.ExitNoPeer,
	} {
		if _, err := peers.Of(alice.Session).ResolveOther(t.Context(), typed); apperr.ExitOf(err) != want {
			t.Errorf("ResolveOther(%q) fails with status %d (%v), want %d", typed, apperr.ExitOf(err), err, want)
		}
	}
}

func TestAHandleAtTheOwnRelayDoesNotCaptureAContactsName(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	home, _ := apptest.StartRelay(t)
	other, _ := apptest.StartRelay(t)
	alice, bob := apptest.NewUser(t, home, "alice"), apptest.NewUser(t, other, "bob")
	alice.Connect(bob)
	// The words are the contact's handle, its petname in lower case, and its petname mistyped.
	apptest.Must(t, alice.Endpoint().SetName(t.Context(), bob.ACEID(), "Robert"))
	for _, word := range []string{"bob", "robert", "robret"} {
		stranger := apptest.NewUser(t, home, word)
		for _, when := range []string{"before", "after"} {
			want := "" // a refusal
			if word == "robert" && when == "before" {
				want = bob.ACEID()
			}
			if got, err := peers.Of(alice.Session).Resolve(t.Context(), word); got != want || (err == nil) != (want != "") {
				t.Errorf("%s the stranger is looked up, %q is %q, %v; want %q", when, word, got, err, want)
			}
			if got, err := peers.Of(alice.Session).Resolve(t.Context(), stranger.Handle()); got != stranger.ACEID() || err != nil {
				t.Errorf("Resolve(%q) = %q, %v; want the stranger's ID", stranger.Handle(), got, err)
			}
		}
	}
	if got, err := peers.Of(alice.Session).Resolve(t.Context(), "Robert"); got != bob.ACEID() || err != nil {
		t.Errorf("Resolve(Robert) = %q, %v; want the contact's ID", got, err)
	}
}

func TestResolveRequesterMatchesAPendingRequest(t *testing.T) {
	t.Parallel()
	relay, _ := apptest.StartRelay(t)
	alice, bob := apptest.NewUser(t, relay, "alice"), apptest.NewUser(t, relay, "bob")
	_, err := peers.Of(alice.Session).Connect(t.Context(), peers.ConnectRequest{Peer: bob.ACEID()})
	apptest.Must(t, err)
	bob.Receive()
	if got, err := peers.Of(bob.Session).ResolveRequester(t.Context(), view.ShortID(alice.ACEID())); got != alice.ACEID() || err != nil {
		t.Errorf("ResolveRequester = %q, %v; want alice's ID", got, err)
	}
}
