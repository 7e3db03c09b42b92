package relayconf_test

import (
	"testing"

	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

func TestSelfSignedAddress(t *testing.T) {
	for typed, want := range map[string][2]string{
		"192.168.1.20":          {"https://192.168.1.20:8420", ":8420"},
		" HTTPS://Nas.lan:443/": {"https://nas.lan", ":443"},
		"localhost:9000":        {"https://localhost:9000", "127.0.0.1:9000"},
		"0.0.0.0":               {},
		":8420":                 {},
		"[fd00::1]:8420":        {},
		"nas.lan:0":             {},
		"nas.lan/ace":           {},
	} {
		l, problems := relayconf.Load(relayconf.Source{
			Env: func(string) (string, bool) { return "", false }, Flags: map[string]string{"tls.self_signed": typed}, Listen: relayconf.DefaultListen, Data: "/data",
		})
		if want[0] == "" && (len(problems) != 1 || problems[0].Key != "tls.self_signed") {
			t.Errorf("%q: problems %v", typed, problems)
		}
		if want[0] != "" && (len(problems) > 0 || [2]string{l.PublicURL, l.Listen} != want || !l.Config().SelfSigned || l.Exposed()) {
			t.Errorf("%q: %s on %s: %v", typed, l.PublicURL, l.Listen, problems)
		}
	}
}
