package clientconfig

import (
	"bytes"
	"testing"

	"github.com/tailscale/hujson"
)

// Whatever a settings file holds, it stays valid, and a removal leaves no hook.
func FuzzInstallAndRemove(f *testing.F) {
	f.Add([]byte(`{"tools": {"allowed": ["x", /* a */ ], }, // b` + "\n}"))
	f.Add([]byte(`{"hooks": {"AfterTool": [{"hooks": [{"command": "mine"} // c` + "\n]}]}}"))
	c := client(Gemini)
	setup := Setup{Server: stdio(f, c), Hook: &Hook{Shell: "ace mcp hook gemini"}, Unattended: true}
	f.Fuzz(func(t *testing.T, old []byte) {
		installed, err := c.Install(setup)[0].Apply(old)
		if err != nil || c.HasHook(old) {
			return
		}
		if again, err := c.Install(setup)[0].Apply(installed); err != nil || !bytes.Equal(again, installed) {
			t.Fatalf("installing again changes %s to %s, %v", installed, again, err)
		}
		removed, err := c.Remove()[0].Apply(installed)
		if err == nil && removed != nil {
			_, err = hujson.Parse(removed)
		}
		if err != nil || c.HasHook(removed) {
			t.Fatalf("removing from %s leaves %s, %v", installed, removed, err)
		}
	})
}
