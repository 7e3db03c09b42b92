package userinput

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestRoundingWarning(t *testing.T) {
	for text, want := range map[string]string{
		`{"id":1234567890123456789}`:                "to 1234567890123456800,",
		`["\\",1,-9007199254740993]`:                "to -9007199254740992,",
		`1152921504606846976`:                       "to 1152921504606847000,", // 2^60 is exact, but its canonical digits differ
		`[9007199254740992,1000000000000000000000]`: "",
		`["\"1234567890123456789"]`:                 "",
		`[0.1234567890123456789,1e30]`:              "",
	} {
		got := RoundingWarning([]byte(text))
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func FuzzRoundingWarning(f *testing.F) {
	f.Add(`{"id":1234567890123456789}`)
	f.Fuzz(func(t *testing.T, text string) {
		RoundingWarning([]byte(text))

		quoted, err := json.Marshal(text)
		if err != nil {
			t.Fatal(err)
		}
		if warning := RoundingWarning(quoted); warning != "" {
			t.Errorf("the string %s causes the warning %q", quoted, warning)
		}
	})
}
