package relaycmd

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

func TestAddressWatch(t *testing.T) {
	const lan, moved = "https://192.168.1.20:8420", "https://192.168.1.31:8420"
	old, next, bridge := localAddress{"192.168.1.20", "eth0"}, localAddress{"192.168.1.31", "eth0"}, localAddress{"172.17.0.1", "docker0"}
	type step struct {
		start string // the URL of a new start, or "" for a check while running
		day   int64
		has   []localAddress
		want  string // in the only warning, or "" for none
	}
	for name, steps := range map[string][]step{
		"NAT":      {{"https://203.0.113.7:8420", 0, []localAddress{old}, ""}, {"", 0, []localAddress{next}, ""}, {"https://203.0.113.7:8420", 0, nil, ""}},
		"DNS name": {{"https://nas.example:8420", 0, []localAddress{old}, ""}, {"", 0, []localAddress{next}, ""}},
		"while running": {
			{lan, 0, []localAddress{old}, ""},
			{"", 0, []localAddress{bridge}, "move https://NEW-ADDRESS:8420#key"},
			{"", 0, []localAddress{bridge, next}, "--self-signed " + moved + "; each member then runs: ace identity move " + moved + "#key"},
			{"", 0, []localAddress{bridge, next}, ""},
			{"", 0, []localAddress{old}, "do not need to move"},
		},
		"late network, then a restart": {
			{lan, 0, nil, ""},
			{"", 0, []localAddress{old}, ""},
			{lan, 1, []localAddress{next}, "no longer has"},
			{moved, 1, []localAddress{next}, "ace identity move " + moved + "#key"},
			{moved, 30, []localAddress{next}, "changed from " + lan},
			{moved, 31, []localAddress{next}, ""},
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(clitest.NewStage(t).Dir, addressFile)
			var w *addressWatch
			for i, s := range steps {
				var said []string
				if s.start != "" {
					w = &addressWatch{path: path, flag: "--self-signed", fingerprint: "key"}
					w.load(s.start, s.day*86400)
				}
				w.warn = func(format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) }
				w.list = func() ([]localAddress, error) { return slices.Clone(s.has), nil }
				if w.check(); s.start != "" {
					w.started(s.day * 86400)
				}
				w.save()
				if len(said) != min(len(s.want), 1) || !strings.Contains(strings.Join(said, ""), s.want) {
					t.Errorf("step %d: got %q, want %q", i, said, s.want)
				}
			}
		})
	}
}

func TestAddressWatchNamesTheFlagThatSetsTheURL(t *testing.T) {
	a, _ := clitest.At(t, "")
	for want, flags := range map[string]map[string]string{
		"--self-signed": {"tls.self_signed": "192.168.1.20"},
		"--public-url":  {"tls.self_signed": "192.168.1.20", "public_url": "https://192.168.1.20:9000"},
	} {
		l, problems := relayconf.Load(relayconf.Source{Env: noEnv, Flags: flags, Listen: relayconf.DefaultListen, Data: t.TempDir()})
		if got := newAddressWatch(a, l).flag; got != want || len(problems) > 0 {
			t.Errorf("%v: got %s, want %s; %v", flags, got, want, problems)
		}
	}
}

func TestRelayBehindAProxyNamesTheCommandForItsNewAddress(t *testing.T) {
	a, said := clitest.At(t, "")
	data := t.TempDir()
	for _, url := range []string{"https://old.example", "https://new.example"} {
		l, _ := relayconf.Load(relayconf.Source{Env: noEnv, Flags: map[string]string{"public_url": url}, Listen: relayconf.DefaultListen, Data: data})
		w := newAddressWatch(a, l)
		w.check()
		w.started(a.Now())
	}
	if got := strings.Join(strings.Fields(said.String()), " "); strings.Count(got, "identity move") != 1 || !strings.HasSuffix(got, "ace identity move https://new.example") {
		t.Error(got)
	}
}
