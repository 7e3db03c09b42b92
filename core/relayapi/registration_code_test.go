package relayapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/relayapi"
)

func TestRegistrationCodeIsHidden(t *testing.T) {
	code := relayapi.NewRegistrationCode("https://relay.example")
	holder := struct{ Public, private relayapi.RegistrationCode }{code, code}
	encoded, _ := json.Marshal(holder)
	if shown := fmt.Sprintf("%v %+v %#v %s", holder, holder, holder, encoded); strings.Contains(shown, strings.Split(code.Reveal(), ".")[1]) {
		t.Error(shown)
	}
}

// FuzzRegistrationCode checks that an accepted code is unchanged and can be a
// header value.
func FuzzRegistrationCode(f *testing.F) {
	valid := relayapi.NewRegistrationCode("https://relay.example/base").Reveal()
	if code, err := relayapi.ParseRegistrationCode(valid); err != nil || code.Relay() != "https://relay.example/base" {
		f.Fatal(code.Relay(), err)
	}
	for _, seed := range []string{valid, valid[:20], valid[:50] + "\n" + valid[50:], valid + ".", valid + "." + relayapi.Fingerprint(nil), "acereg1..", ""} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		code, err := relayapi.ParseRegistrationCode(text)
		if err == nil && (code.Text() != text || code.Relay() == "" || strings.ContainsAny(text, " \r\n\x00")) {
			t.Errorf("accepted %q", text)
		}
	})
}
