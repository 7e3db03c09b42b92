package relayconf_test

import (
	"testing"

	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

func TestUploadSettings(t *testing.T) {
	t.Parallel()
	load := func(flags map[string]string) (*relayconf.Loaded, []relayconf.Problem) {
		return relayconf.Load(relayconf.Source{
			Env: func(string) (string, bool) { return "", false }, Flags: flags, Development: true, Listen: relayconf.DefaultListen,
		})
	}
	for want, flags := range map[relaysvc.Uploads]map[string]string{
		{IdentityBytes: 4 << 30, TotalBytes: 16 << 30}:     nil,
		{Off: true, IdentityBytes: 1 << 20, TotalBytes: 5}: {"uploads.mode": "off", "uploads.identity_bytes": "1MiB", "uploads.total_bytes": "5"},
	} {
		if l, problems := load(flags); len(problems) > 0 || l.Config().Uploads != want {
			t.Errorf("%v: %+v, %v", flags, l.Config().Uploads, problems)
		}
	}
	if _, problems := load(map[string]string{"uploads.mode": "sometimes"}); len(problems) != 1 {
		t.Errorf("problems: %v", problems)
	}
}
