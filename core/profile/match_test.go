package profile

import (
	"errors"
	"slices"
	"testing"

	"github.com/ace-toolkit/ace/core/wire"
)

func TestMatchLimitsItsFaults(t *testing.T) {
	schema := &Schema{kind: wire.Array, max: noBound, items: &Schema{kind: wire.Bool}}
	nulls := wire.NewArray(make([]wire.Value, 1000)...)
	if got := len(schema.match(nulls)); got != maxMismatches {
		t.Errorf("collected %d faults, want %d", got, maxMismatches)
	}
}

func TestMatchErrors(t *testing.T) {
	set := NewSet()
	set.add(official("commerce"))
	for _, c := range []struct {
		name, body, want string
		missing          []string
	}{
		{"offer", `{}`, "must have currency (a string) and price (a string)", []string{"currency", "price"}},
		{
			"invoice", `{"offerId":"x","amount":1,"currency":"USD"}`,
			"must have settlement (an object); settlement must have method (stablecoin or stripe-link); amount must be a string, not a number",
			[]string{"settlement"},
		},
		{"deliver", `{"type":"file"}`, `type must be inline or reference, not "file"`, nil},
		{"accept", `{"offerId":"x","\u001b":1}`, `has an unknown member "\x1b"; expected offerId`, nil},
	} {
		msg, _ := set.Type("ace:commerce:" + c.name + ":1")
		body, err := wire.Parse([]byte(c.body), wire.MaxJSONDepth)
		if err != nil {
			t.Fatal(err)
		}
		got, ok := errors.AsType[*MatchError](msg.Schema.Match(body))
		if !ok || got.Error() != c.want || !slices.Equal(got.Missing, c.missing) {
			t.Errorf("%s: got %#v, want %s", c.name, got, c.want)
		}
	}
}
