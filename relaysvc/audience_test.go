package relaysvc_test

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/suite"
)

func TestWrongAudienceNamesThePublicURL(t *testing.T) {
	t.Parallel()
	r := start(t, nil)
	a := r.registered()
	alias := strings.Replace(r.url, "127.0.0.1", "localhost", 1)
	registration, err := relayapi.BuildRegistration(a.id(), alias, epoch+1)
	must(t, err)
	for name, got := range map[string]answer{
		"registration": a.post("/v1/register", registration.Raw),
		"inbox": r.do(call{method: "GET", path: "/v1/inbox",
			header: a.signedAt(kel.ActionInbox, relayapi.InboxPayload("-", 100), alias, suite.NewNonce(), epoch)}),
	} {
		got.expect(t, "invalid_signature")
		if !strings.Contains(string(got.body), "public URL is "+r.url) {
			t.Errorf("%s: %s", name, got.body)
		}
	}
}
