package relayapi_test

import (
	"testing"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

// A zone is allowed on a public IPv6 address and never unblocks another address
// (07#client-rules).
func TestBlockedWithZone(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]bool{
		"2606:4700::1": false,
		"::1":          true, "::": true, "fe80::1": true, "fd00::1": true, "ff02::1": true, "2001:db8::1": true, "2002:a00:1::": true,
		"8.8.8.8": true, "::ffff:8.8.8.8": true, "::ffff:127.0.0.1": true, "64:ff9b::8.8.8.8": true, "64:ff9b::10.0.0.1": true,
	} {
		for _, policy := range []wire.URLPolicy{wire.Production, wire.Development} {
			if got := relayapi.BlockedText(address+"%eth0", policy); got != want {
				t.Errorf("%s%%eth0 under policy %v: blocked is %t", address, policy, got)
			}
		}
	}
}
