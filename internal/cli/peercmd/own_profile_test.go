package peercmd_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

// A developer installs a profile and connects with it, without running ace publish.
func TestFirstStepsWithAnOwnProfile(t *testing.T) {
	t.Parallel()
	clitest.SkipUnderRace(t)
	s := clitest.BesideRelay(t)

	const manifest = `{"id": "weather:api:1", "messages": [{"type": "weather:query:1", "schema":
		{"type": "object", "properties": {"zip": {"type": "string"}}, "required": ["zip"], "additionalProperties": false}}]}`
	file := filepath.Join(t.TempDir(), "weather.json")
	if err := os.WriteFile(file, []byte(manifest), 0o600); err != nil {
		t.Fatal(err)
	}

	bob := s.Must("init", "--yes", "--name", "bob", "--relay", "dev", "--contact", "open", "--jq", ".ace_id")
	s.Must("--as", "bob", "profile", "install", file)
	s.Must("--as", "default", "profile", "install", file)

	connect := []string{"--as", "default", "connect", bob, "--profile", "weather:api:1"}
	s.Says(apperr.ExitPermanent, "the peer must install and publish it", connect...)
	s.Must("--as", "bob", "publish")
	s.Says(apperr.ExitOK, "--as default wait contact", connect...)
	s.Says(apperr.ExitOK, "1 contact request", "--as", "bob", "pull")

	s.Says(apperr.ExitOK, "zip", "--as", "bob", "profile", "show", "weather:query:1")
	s.Says(apperr.ExitUsage, "ace send PEER --type", "ask", bob, "--type", "weather:query:1")
	s.Says(apperr.ExitUsage, "ace send PEER --type", "reply", "3f2a9c1e", "--type", "weather:query:1")
}
