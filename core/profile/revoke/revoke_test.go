package revoke_test

import (
	"testing"

	"github.com/ace-toolkit/ace/core/profile/revoke"
)

// The digest is announced to peers, so the manifest must never change.
func TestDigest(t *testing.T) {
	t.Parallel()
	if got := revoke.Manifest().Digest; got != "bf96e085ce9475d70625930a36b0e6595b4cec44410af1c4022359c4d94e8c7b" {
		t.Errorf("digest %s", got)
	}
}
