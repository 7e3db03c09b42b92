package listencmd_test

import (
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
)

func TestWebServiceChecksItsAddresses(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("launchd needs no environment, so the test would install an agent")
	}
	p := clitest.NewPair(t)
	p.Says(apperr.ExitLocal, "--public-url https://ace.example --no-link", "--as", "bob", "service", "install", "web", "--public-url", "ace.example")
	p.Says(apperr.ExitUsage, "host name of its own", "--as", "bob", "service", "install", "web", "--public-url", "https://example.com/ace")
}

func TestWebUnderSystemd(t *testing.T) {
	needSystemd(t)
	p := clitest.NewPair(t)
	p.Must("--as", "bob", "publish", "--relay", p.Must("--as", "bob", "card", "show", "--jq", ".home"))
	try := startSystemd(t, p)
	bob := func(args ...string) (string, error) {
		return try("ace", append([]string{"--as", "bob", "--quiet"}, args...)...)
	}
	out, err := bob("service", "install", "web", "--http", "unix:"+testnet.SocketDir(t)+"/s", "--public-url", "https://ace.example", "--json")
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	clitest.ValidateLines(t, p.Stage, "ace service install web", out)
	if link, err := bob("web", "link", "--jq", ".link"); err != nil || !strings.HasPrefix(link, "https://ace.example/sign-in/") {
		t.Errorf("the link is %q: %v", link, err)
	}
	if log, err := os.ReadFile(p.Path("log")); err != nil || !strings.Contains(string(log), "served at") || strings.Contains(string(log), "/sign-in/") {
		t.Errorf("the service has logged %q: %v", log, err)
	}
	if out, err := bob("service", "uninstall", "web"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := bob("web", "link"); err == nil {
		t.Errorf("the server still runs: %s", out)
	}
}
