package news

import (
	"testing"

	"github.com/ace-toolkit/ace/core/store"
)

func TestOwnerLineNamesOnlyAChosenName(t *testing.T) {
	const line = "Message 3f2a9c1e waits for your approval. See ace status."
	for identity, want := range map[string]string{"default": line, "work": "work: " + line} {
		if got := ownerLine(identity, []store.News{{Kind: store.NewsHeld, MessageID: "3f2a9c1e-0000"}}); got != want {
			t.Errorf("%s: %q, want %q", identity, got, want)
		}
	}
}
