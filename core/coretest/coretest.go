// Package coretest gives a test two connected endpoints and a real relay on loopback.
// It is library API.
package coretest

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/relaysvc"
)

// Pair returns two temporary endpoints that are each other's contacts, at a relay of their own.
// Both have the text profile and the given ones. Neither receives until the test calls [Deliver],
// or a method such as [core.Endpoint.Run]. The endpoints and the relay stop when the test ends.
func Pair(t testing.TB, profiles ...*profile.Manifest) (alice, bob *core.Endpoint) {
	t.Helper()
	relay := startRelay(t)
	alice = newEndpoint(t, relay, profiles)
	bob = newEndpoint(t, relay, profiles)

	_, err := alice.Connect(t.Context(), bob.ACEID(), profile.TextID, "")
	must(t, err)
	pull(t, bob)
	pull(t, alice)
	return alice, bob
}

// Deliver sends m from one endpoint to the other, and returns the message as it was received.
// It sets m.To, and fails the test unless the message is delivered. Both endpoints pull once,
// so neither may be receiving in another goroutine.
func Deliver(t testing.TB, from, to *core.Endpoint, m core.OutMessage) core.Message {
	t.Helper()
	m.To = to.ACEID()
	out, err := from.Enqueue(t.Context(), m)
	must(t, err)
	_, err = from.Attempt(t.Context(), out.MessageID)
	must(t, err)

	events := pull(t, to)
	pull(t, from)

	for _, event := range events {
		if event.Message != nil && event.Message.MessageID == out.MessageID {
			return *event.Message
		}
		if event.Dropped != nil && event.Dropped.MessageID == out.MessageID {
			t.Fatalf("coretest: the recipient refused the message: %s", event.Dropped.Code)
		}
	}
	t.Fatal("coretest: the message has not arrived")
	return core.Message{}
}

func pull(t testing.TB, endpoint *core.Endpoint) (events []core.Event) {
	t.Helper()
	_, err := endpoint.Pull(t.Context(), 0, func(event core.Event) { events = append(events, event) })
	must(t, err)
	return events
}

func newEndpoint(t testing.TB, relay string, profiles []*profile.Manifest) *core.Endpoint {
	t.Helper()
	identity, err := kel.Ephemeral(time.Now().Unix())
	must(t, err)

	text := profile.OfficialByID(profile.TextID)
	enabled := []*profile.Manifest{text}
	for _, manifest := range profiles {
		if manifest.ID != text.ID {
			enabled = append(enabled, manifest)
		}
	}

	endpoint, err := core.Open(t.Context(), core.Config{
		Identity: identity,
		Relay:    relay,
		Profiles: enabled,
		Accept:   map[string]string{text.ID: text.Digest},
		Card:     descriptor.CardRecord{Contact: descriptor.ContactOpen},
		Loopback: true,
	})
	must(t, err)
	t.Cleanup(func() { _ = endpoint.Close() }) // the test may have closed it

	_, err = endpoint.Publish(t.Context(), core.PublishOptions{})
	must(t, err)
	return endpoint
}

// startRelay runs a development relay until the test ends, and returns its URL.
func startRelay(t testing.TB) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() }) // Serve has closed it, unless it never ran

	folder := t.TempDir()
	must(t, os.Chmod(folder, 0o700)) // the relay refuses a folder that others can read

	url, err := relaysvc.LoopbackURL(listener.Addr())
	must(t, err)
	server, err := relaysvc.New(relaysvc.Config{
		Development: true,
		PublicURL:   url,
		DBPath:      filepath.Join(folder, "relay.db"),
	})
	must(t, err)

	// The relay outlasts the test's context, because endpoints use it while they close.
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx, listener) }()
	t.Cleanup(func() {
		stop()
		err := <-served
		must(t, errors.Join(err, server.Close()))
	})
	return url
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("coretest: %v", err)
	}
}
