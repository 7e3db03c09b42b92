package cli

import (
	"strings"
	"testing"
)

// A price that is no decimal string was once relayed without a word.
func TestAmountThatIsNoDecimal(t *testing.T) {
	oneThing(t)
	s := besideRelay(t)
	bob := s.befriend()
	for _, name := range []string{"default", "bob"} {
		s.must("--as", name, "profile", "install", "--yes", "commerce")
		s.must("--as", name, "publish")
	}
	s.must("lookup", bob)
	const warning = "is not a decimal string"
	for price, warned := range map[string]bool{"abc": true, "1e9": true, "": true, "-1": true, "1,5": true, "1.": true, ".5": true, "1.2.3": true, "0": false, "12.50": false} {
		r := s.try("send", bob, "--type", "rfq", "--set", "need=x", "--set", "maxPrice="+price)
		if r.status != exitOK || strings.Contains(r.err, warning) != warned {
			t.Errorf("%q: %+v", price, r)
		}
	}
	if r := s.try("send", bob, "--type", "rfq", "--thread", "t", "--set", "need=x"); r.status != exitOK || r.err != "" {
		t.Errorf("no price: %+v", r)
	}
	s.must("--as", "bob", "pull")
	own := s.must("identity", "show", "--jq", ".ace_id")
	s.must("--as", "bob", "lookup", own)
	s.says(exitOK, `price "ten" `+warning, "--as", "bob", "send", own, "--type", "offer", "--thread", "t", "--body", `{"price":"ten","currency":"USD"}`)
}
