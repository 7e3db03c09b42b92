package listencmd_test

import (
	"net"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/clitest"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
)

func TestServerWithoutManagerNamesItsCommand(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("launchd needs no environment, so the test would install an agent")
	}
	p := clitest.NewPair(t)
	p.Says(apperr.ExitLocal, "api serve --http http://127.0.0.1:9000 --public-url https://ann.example",
		"--as", "bob", "service", "install", "api", "--http", "9000", "--public-url", "ann.example")
	p.Says(apperr.ExitUsage, "fixed port", "--as", "bob", "service", "install", "api", "--http", "0")
}

func TestServerUnderSystemd(t *testing.T) {
	needSystemd(t)
	p := clitest.NewPair(t)
	p.Must("--as", "bob", "publish", "--relay", p.Must("--as", "bob", "card", "show", "--jq", ".home"))
	try := startSystemd(t, p)
	service := func(want string, args ...string) {
		t.Helper()
		out, err := try("ace", append([]string{"--as", "bob", "--quiet", "--jq", `"\(.installed) \(.running)"`, "service"}, args...)...)
		if err != nil || out != want {
			t.Fatalf("service %v: %v: %s", args, err, out)
		}
	}
	socket := testnet.SocketDir(t) + "/s"
	listens := func() bool {
		conn, err := net.Dial("unix", socket)
		return err == nil && conn.Close() == nil
	}
	service("true true", "install", "api", "--http", socket, "--public-url", "https://ann.example")
	if !listens() {
		t.Fatal("the server does not listen")
	}
	out, err := try("ace", "--as", "bob", "service", "status", "api", "--json")
	clitest.Must(t, err)
	clitest.ValidateLines(t, p.Stage, "ace service install api", out)

	service("true true", "install")
	service("false false", "uninstall")
	service("true true", "status", "api")
	if out, err := try("ace", "--as", "bob", "service", "install", "api", "--http", "/missing/s"); err == nil || !strings.Contains(out, "restored") || !listens() {
		t.Errorf("a server that cannot start: %v: %s", err, out)
	}
	service("false false", "uninstall", "api")
	if _, err := os.Lstat(socket); err == nil {
		t.Error("the server still runs")
	}
}
