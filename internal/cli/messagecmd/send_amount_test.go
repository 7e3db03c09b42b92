package messagecmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// A price that is not a decimal string causes a warning.
func TestSendWarnsOfNonDecimalAmounts(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)
	bob := s.Befriend()
	for _, name := range []string{"default", "bob"} {
		s.Must("--as", name, "profile", "install", "--yes", "commerce")
		s.Must("--as", name, "publish")
	}
	s.Must("lookup", bob)
	const warning = "is not a decimal string"
	for price, warned := range map[string]bool{"abc": true, "1e9": true, "": true, "-1": true, "1,5": true, "1.": true, ".5": true, "1.2.3": true, "0": false, "12.50": false} {
		r := s.Try("send", bob, "--type", "rfq", "--set", "need=x", "--set", "maxPrice="+price)
		if r.Status != apperr.ExitOK || strings.Contains(r.Err, warning) != warned {
			t.Errorf("%q: %+v", price, r)
		}
	}
	if r := s.Try("send", bob, "--type", "rfq", "--thread", "t", "--set", "need=x"); r.Status != apperr.ExitOK || r.Err != "" {
		t.Errorf("no price: %+v", r)
	}
	s.Must("--as", "bob", "pull")
	own := s.Must("identity", "show", "--jq", ".ace_id")
	s.Must("--as", "bob", "lookup", own)
	s.Says(apperr.ExitOK, `price "ten" `+warning, "--as", "bob", "send", own, "--type", "offer", "--thread", "t", "--body", `{"price":"ten","currency":"USD"}`)
}
