package pairing_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

const relay = "https://relay.example"

func plain() pairing.Link {
	l := pairing.Link{Relay: relay, Inviter: wire.ACEID(strings.Repeat("ab", 32)), ExpiresAt: 1_800_000_000}
	return l.WithSecret([16]byte{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16})
}

func full() pairing.Link {
	l := plain()
	l.Code, l.Fingerprint = relayapi.RegistrationCodeOf(relay, [16]byte{9}), strings.Repeat("cd", 32)
	return l
}

func wrap(text string, width int, before, after string) (wrapped string) {
	for ; text != ""; text = text[min(width, len(text)):] {
		wrapped += before + text[:min(width, len(text))] + after
	}
	return wrapped
}

// Links that people hold must keep working, so the bytes are pinned.
func TestFormat(t *testing.T) {
	const want = "https://relay.example/join#bcv2xk5lvov2xk5lvov2xk5lvov2xk5lvov2xk5lvov2xk5lvov2waicamcakbqhbaequcymbuha6edljhjaaleeb7fq"
	if got := plain().Reveal(); got != want {
		t.Errorf("got %s", got)
	}
	if a, b := len(plain().Reveal())-len(relay), len(full().Reveal())-len(relay); a > 130 || b > 240 {
		t.Errorf("links have %d and %d characters after the relay's URL", a, b)
	}
	got, err := pairing.Parse(full().Reveal())
	if want := full(); err != nil || got.Relay != relay || got.Inviter != want.Inviter || got.ExpiresAt != want.ExpiresAt ||
		got.Secret() != want.Secret() || got.Code.Reveal() != want.Code.Reveal() || got.Fingerprint != want.Fingerprint {
		t.Errorf("the fields changed: %v", err)
	}
}

func TestParseFindsAPastedLink(t *testing.T) {
	for _, link := range []string{plain().Reveal(), full().Reveal()} {
		for name, text := range map[string]string{
			"words":            "Hi Bob, see https://other.example and run ace join " + link + " today. Ann",
			"full stop":        "Use " + link + ".",
			"wrapped":          wrap(link, 20, "", "\r\n") + "Thanks",
			"quoted":           wrap("ace join "+link, 37, "> > ", "\n"),
			"in a box":         wrap(link, 60, "│  │  ", "  │  │\n"),
			"fenced":           "```sh\n" + link + "\n```",
			"markdown":         "[" + link + "](" + link + ")",
			"angle brackets":   "<" + link + ">",
			"upper case":       strings.ToUpper(link),
			"text field":       wrap(link, 30, "> ", " "),
			"quoted-printable": wrap(link, 75, "", "=\r\n"),
			"zero-width":       wrap(link, 10, "", "\u200b"),
			"escaped":          strings.Replace(link, "#", "%23", 1),
		} {
			if got, err := pairing.Parse(text); err != nil || got.Reveal() != link {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestParseNamesTheCause(t *testing.T) {
	link := full().Reveal()
	token := strings.Index(link, "#") + 1
	for name, c := range map[string]struct {
		text string
		want error
	}{
		"empty":         {"", pairing.ErrNoLink},
		"other URL":     {relay, pairing.ErrNoLink},
		"no fragment":   {relay + "/join", pairing.ErrCutOff},
		"no start":      {link[12:], pairing.ErrCutOff},
		"no end":        {link[:len(link)-1], pairing.ErrCutOff},
		"other host":    {strings.Replace(link, "relay", "relai", 1), pairing.ErrMistyped},
		"other version": {link[:token] + "c" + link[token+1:], pairing.ErrNewer},
		"two links":     {link + "\n" + plain().Reveal(), pairing.ErrSeveral},
	} {
		if _, err := pairing.Parse(c.text); !errors.Is(err, c.want) || fault.CodeOf(err) != fault.InvalidArgument {
			t.Errorf("%s: %v", name, err)
		}
	}
	for i := token + 2; i < len(link)-1; i++ {
		if _, err := pairing.Parse(link[:i] + string("ab"[min(1, strings.Count(link[i:i+1], "a"))]) + link[i+1:]); !errors.Is(err, pairing.ErrMistyped) {
			t.Errorf("a typo at %d: %v", i, err)
		}
	}
}

func TestLinkIsHidden(t *testing.T) {
	holder := struct{ Public, private pairing.Link }{full(), full()}
	encoded, _ := json.Marshal(holder)
	shown := fmt.Sprintf("%v %+v %#v %s", holder, holder, holder, encoded)
	if strings.Contains(shown, "1 2 3") || strings.Contains(shown, "0x1, 0x2") || strings.Contains(shown, "1,2,3") || strings.Contains(shown, "acereg1") {
		t.Error(shown)
	}
}

// FuzzParse checks that an accepted link is valid and survives being written again.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{plain().Reveal(), full().Reveal(), wrap(full().Reveal(), 20, "> ", "\n"), "/join#", "http://İ/join#b", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		l, err := pairing.Parse(text)
		if err != nil {
			if fault.CodeOf(err) != fault.InvalidArgument {
				t.Fatal(err)
			}
			return
		}
		again, err := pairing.Parse(l.Reveal())
		if err != nil || again.Reveal() != l.Reveal() || !wire.IsACEID(l.Inviter) || wire.CheckRelayURL(l.Relay, wire.Development) != nil ||
			l.Fingerprint != "" && !relayapi.IsFingerprint(l.Fingerprint) {
			t.Errorf("accepted %q: %v", text, err)
		}
	})
}
