package dated

import (
	"errors"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/sealedpermit"
)

var validBody = `{"writtenAt":5,"validUntil":9,"type":"ace:text:1","schemaDigest":"` +
	strings.Repeat("a", 64) + `","body":{}}`

func TestDigestIsStable(t *testing.T) {
	if got := manifest().Digest; got != "fbd0e61811d542b3182844dafb48288f33e7d47610f897e6afd87a283ae48c9f" {
		t.Errorf("the profile's digest has changed to %s", got)
	}
}

func TestAddLeavesASlotForSealedPermits(t *testing.T) {
	for others, want := range map[int]int{0: 1, 30: 31, 31: 31} {
		profiles := Add(Add(make([]descriptor.Profile, others)))
		if len(profiles) != want || sealedpermit.Room(profiles, wire.Value{}) == 0 {
			t.Errorf("%d other profiles: %d are listed, want %d and a free slot", others, len(profiles), want)
		}
	}
}

func TestUnwrapIsStrict(t *testing.T) {
	for name, change := range map[string][2]string{
		"no time of writing": {`"writtenAt":5,`, ``},
		"negative time":      {`:5`, `:-5`},
		"deadline of zero":   {`:9`, `:0`},
		"null deadline":      {`:9`, `:null`},
		"fraction":           {`:9`, `:9.5`},
		"unknown member":     {`validUntil`, `expiresAt`},
		"malformed type":     {`ace:text:1`, `a text`},
		"body is an array":   {`{}`, `[]`},
	} {
		body, err := wire.Parse([]byte(strings.Replace(validBody, change[0], change[1], 1)), wire.MaxJSONDepth)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := Unwrap(packet.Content{Body: body}); !errors.Is(err, fault.InvalidBody) {
			t.Errorf("%s: got %v, want invalid_body", name, err)
		}
	}
}

func FuzzUnwrap(f *testing.F) {
	f.Add([]byte(validBody))
	f.Fuzz(func(t *testing.T, text []byte) {
		body, err := wire.Parse(text, wire.MaxJSONDepth-1)
		if err != nil || len(body.Canonical()) > wire.MaxPlaintextBytes/2 {
			return
		}
		inner, times, err := Unwrap(packet.Content{Body: body, Prekey: make([]byte, wire.PrekeyBytes)})
		if err != nil {
			return
		}

		if err := manifest().Messages[0].Schema.Match(body); err != nil {
			t.Errorf("the schema refuses an accepted body: %v", err)
		}
		again, err := Wrap(inner, times)
		if err != nil || !again.Body.Equal(body) {
			t.Errorf("wrapped again: %s, %v", again.Body.Canonical(), err)
		}
	})
}
