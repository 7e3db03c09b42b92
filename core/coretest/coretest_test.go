package coretest_test

import (
	"encoding/json"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/coretest"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
)

// docs/library.md shows this test.
func TestGreeting(t *testing.T) {
	alice, bob := coretest.Pair(t)
	received := coretest.Deliver(t, alice, bob, core.OutMessage{Body: profile.TextBody("hello")})

	body, err := json.Marshal(received.Body)
	if err != nil || string(body) != `{"message":"hello"}` {
		t.Fatalf("got %s, %v", body, err)
	}
}

func TestOtherProfileInBothDirections(t *testing.T) {
	buyer, seller := coretest.Pair(t, profile.OfficialByID(profile.CommerceID))
	for _, step := range []struct {
		from, to          *core.Endpoint
		messageType, body string
	}{
		{buyer, seller, commerce.RFQ, `{"need":"a logo"}`},
		{seller, buyer, commerce.Offer, `{"currency":"USD","price":"80"}`},
	} {
		m := core.OutMessage{Type: step.messageType, ThreadID: "logo"}
		if err := json.Unmarshal([]byte(step.body), &m.Body); err != nil {
			t.Fatal(err)
		}

		got := coretest.Deliver(t, step.from, step.to, m).Body.Canonical()
		if string(got) != step.body {
			t.Errorf("got %s, want %s", got, step.body)
		}
	}
}
