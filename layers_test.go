package ace_test

import (
	"bytes"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/ace-toolkit/ace"

// Patterns for the groups that several folders may import.
var (
	helpers  = []string{"internal/base/...", "internal/text/...", "internal/sys/..."}
	protocol = []string{"core/fault", "core/audit", "core/wire", "core/suite", "core/kel", "core/packet", "core/descriptor", "core/admission", "core/profile/..."}
	library  = slices.Concat(helpers, []string{"internal/proto/...", "internal/feature", "core/..."})
	shared   = slices.Concat(library, []string{"internal/feature/...", "internal/mesh/...", "internal/app/...", "keystore", "relaysvc/..."})
)

// folder says what the packages that match its pattern may import from this module.
type folder struct {
	pattern string
	imports []string
}

// folders has the import rules. The first match counts, and a package without one fails
// the test. The programs of bench/ measure the product and are no part of it.
var folders = []folder{
	{"internal/base/...", nil},
	{"internal/text/...", []string{"internal/base/...", "internal/text/...", "core/fault", "core/wire"}},
	{"internal/sys/...", slices.Concat(helpers, []string{"core/suite"})},
	{"internal/proto/...", slices.Concat(helpers, protocol, []string{"internal/proto/..."})},
	{"internal/mesh/...", slices.Concat(helpers, protocol, []string{"internal/mesh/...", "core/ownerfile", "core/sqlconn"})},
	{"internal/feature", slices.Concat(protocol, []string{"core/store", "internal/text/advice"})},
	{"internal/feature/...", slices.Concat(library, []string{"internal/feature/..."})},
	{"internal/app/...", shared},
	{"internal/tui/...", slices.Concat(shared, []string{"internal/tui/..."})},
	{"internal/mcp/...", slices.Concat(shared, []string{"internal/mcp/..."})},
	{"internal/web", shared},
	{"internal/cli/...", slices.Concat(shared, []string{"internal/cli/...", "internal/tui/...", "internal/mcp/...", "internal/web"})},
	{"internal/testing/...", slices.Concat(shared, []string{"internal/testing/..."})},
	{"cmd/ace", []string{"internal/cli", "internal/cli/command", "internal/base/...", "internal/sys/...", injector}},
	{"core/local", shared}, // opens an identity as the commands do
	{"core/coretest", []string{"core/...", "relaysvc"}},
	{"core/...", library},
	{"keystore", slices.Concat(helpers, []string{"core/..."})},
	{"relaysvc/...", slices.Concat(helpers, []string{"internal/proto/...", "core/...", "relaysvc/..."})},
}

// layers orders the packages of core, keystore and relaysvc from the bottom up. Among
// these, a package may import only packages of a lower layer.
var layers = [][]string{
	{"core/fault", "core/audit"},
	{"core/wire", "core/suite", "core/ownerfile", "core/dial", "core/sqlconn"},
	{"core/internal/filepart", "core/internal/filestream", "core/internal/relayerr"},
	{"core/internal/transfer"},
	{"core/kel", "core/policy", "core/profile", "core/prekey", "core/safety", "core/store", "relaysvc/packetlog", "relaysvc/internal/storerule", "relaysvc/internal/auditlog"},
	{"core/packet", "core/descriptor", "core/profile/delegation", "core/profile/commerce", "core/profile/task", "core/profile/revoke", "core/profile/file", "keystore", "relaysvc/relaydb"},
	{"core/admission", "core/relayapi", "relaysvc/internal/store"},
	{"core/internal/route", "core/internal/sender", "core/internal/upload", "relaysvc/internal/uploads"},
	{"core/internal/peers", "relaysvc/internal/pgdb"},
	{"core/pairing", "core/relayclient", "core/delivery", "relaysvc"},
	{"core/internal/presence"},
	{"core/internal/diagnosis", "core/internal/inboxloop"},
	{"core", "relaysvc/loadgen", "relaysvc/relayadmin", "relaysvc/relayconf"},
	{"core/local", "core/coretest"},
}

// isLayered reports whether pkg needs a place in layers.
func isLayered(pkg string) bool {
	return matchesAny([]string{"core/...", "keystore", "relaysvc/..."}, pkg)
}

// isCommandPackage reports whether pkg has commands. Only the command table imports those.
func isCommandPackage(pkg string) bool {
	return path.Dir(pkg) == "internal/cli" && strings.HasSuffix(pkg, "cmd")
}

// forbidden lists imports that the order of the layers alone would allow.
var forbidden = map[string][]string{
	"core/wire":  {"core/fault"},
	"core/suite": {"core/fault"},
	"core":       {"keystore", "relaysvc", "relaysvc/relaydb"},
	// 08#sender-state-and-busy-threads: the pipeline has no branch for a profile.
	"core/delivery":    {"keystore", "relaysvc/relaydb", "core/profile/commerce", "core/profile/delegation", "core/profile/task", "core/profile/revoke"},
	"core/relayclient": {"core/store", "core/prekey", "keystore", "relaysvc/relaydb"},
	"relaysvc":         {"core/store", "core/prekey", "keystore"},
}

// owners lists every third-party module that the product links and the
// packages that may import it. A module listed nowhere fails the test.
var owners = map[string][]string{
	"github.com/rogpeppe/go-internal": {"internal/cli/clitest"},
	"go.uber.org/goleak":              {"internal/cli/clitest"},

	"github.com/cloudflare/circl": {"core/suite"},
	"github.com/jackc/pgx/v5":     {"relaysvc/internal/pgdb", "internal/testing/pgtest"},
	"github.com/rivo/uniseg":      {"internal/text/termtext", "internal/tui/draw", "internal/tui/widget"},
	"github.com/segmentio/asm":    {"core/wire"},
	"golang.org/x/crypto":         {"core/suite", "keystore", "relaysvc"},
	"golang.org/x/sync":           {"core/internal/inboxloop"},
	"golang.org/x/sys":            {"core/suite", "internal/sys/sysinfo", "keystore", "internal/cli/...", "internal/sys/progress", "internal/sys/tcpinfo", "internal/feature/handler", "internal/sys/suspend", "internal/sys/unlock", "relaysvc/relaydb"},
	"golang.org/x/term":           {"internal/cli/..."},
	"golang.org/x/text":           {"internal/app/mailbox", "core/store", "internal/feature/room/roomstate", "internal/proto/roster", "internal/text/lookalike"},
	"modernc.org/libc":            {"core/sqlconn", "internal/testing/faultdisk"},
	"modernc.org/sqlite":          {"core/sqlconn", "relaysvc/relaydb", "internal/testing/faultdisk"},
	"github.com/spf13/cobra":      {"internal/cli/..."},
	"github.com/spf13/pflag":      {"internal/cli/..."},
	"github.com/BurntSushi/toml":  {"internal/app/config", "internal/cli/...", "internal/text/tomlfile", "internal/mcp/clientconfig"},
	"github.com/itchyny/gojq":     {"internal/cli/..."},

	"github.com/modelcontextprotocol/go-sdk": {"internal/mcp"},
	"github.com/tailscale/hujson":            {"internal/mcp/clientconfig"},

	"github.com/standard-webhooks/standard-webhooks/libraries": {"internal/feature/handler"},

	"github.com/fsnotify/fsnotify":  {"internal/sys/filewatch"},
	"github.com/godbus/dbus/v5":     {"internal/sys/keyring", "internal/sys/desktop"},
	"github.com/zalando/go-keyring": {"internal/sys/keyring"},

	"github.com/miekg/dns": {"internal/mesh"},
	"golang.org/x/net":     {"internal/mesh", "internal/cli/mcpcmd"},

	"golang.org/x/image": {"internal/text/filekind"},
	"rsc.io/qr":          {"internal/text/qrtext"},

	"github.com/yuin/goldmark":           {"internal/tui/markup"},
	"github.com/charmbracelet/bubbletea": {"internal/tui", "internal/tui/widget"},
	"github.com/charmbracelet/lipgloss":  {"internal/tui/theme"},
	"github.com/muesli/termenv":          {"internal/tui", "internal/tui/theme"},
}

// The packages of the layers below pureBelow, and those that match pure, reach no file,
// socket, log or random source: they get bytes, state and a clock reading as arguments.
// Those in impure are the exceptions, each for the one thing it is there to reach.
const pureBelow = 7

var (
	pure    = []string{"internal/base/...", "internal/text/...", "internal/proto/...", "internal/feature", "internal/tui/theme", "internal/app/deal", "internal/tui/draw"}
	impure  = []string{"core/ownerfile", "core/dial", "core/sqlconn", "core/store", "relaysvc/packetlog", "relaysvc/internal/auditlog", "relaysvc/relaydb", "keystore", "internal/base/failpoint", "internal/text/userinput", "internal/text/tomlfile"}
	effects = []string{"os", "os/exec", "os/signal", "net", "net/http", "log", "log/slog", "math/rand", "math/rand/v2", "crypto/rand", "database/sql"}
)

// exempt lists the exceptions for pure packages: the suite reads random bytes,
// and its secrets redact themselves in slog.
var exempt = map[string][]string{"core/suite": {"crypto/rand", "log/slog"}}

// TestLayers reads the imports itself. Asking "go list" would not do: the test
// cache follows the files that a test opens, not those that a child process
// reads, and so a forbidden import added later would be reported as cached ok.
func TestLayers(t *testing.T) {
	level := map[string]int{}
	for i, layer := range layers {
		for _, pkg := range layer {
			level[pkg] = i
		}
	}
	files := productFiles(t)
	if len(files) == 0 {
		t.Fatal("no package found: the test does not look at the module")
	}
	for _, name := range files {
		pkg := path.Dir(name)
		if _, ok := level[pkg]; isLayered(pkg) && !ok || folderOf(pkg).pattern == "" {
			t.Errorf("%s: package %s is in no folder or layer: give it a place", name, pkg)
			continue
		}
		for _, imp := range importsOf(t, name) {
			if why := refuse(pkg, imp, level); why != "" {
				t.Errorf("%s: %s must not import %s: %s", name, pkg, imp, why)
			}
		}
	}
}

// TestOnlyTestsWeakenKeyFiles checks that no product code lowers the cost of scrypt or
// skips the creation of a store.
func TestOnlyTestsWeakenKeyFiles(t *testing.T) {
	for _, name := range productFiles(t) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(text, []byte("CheapKeys()")) && name != "internal/base/failpoint/cost.go" && path.Dir(name) != testSupport && path.Dir(name) != injector {
			t.Errorf("%s makes key files cheap", name)
		}
		if bytes.Contains(text, []byte("failpoint.CopyStores")) && path.Dir(name) != "internal/testing/emptystore" {
			t.Errorf("%s replaces the creation of stores", name)
		}
	}
}

// TestShippedProgramInjectsNoFaults checks that only a build with the tag failpoint
// replaces a hook.
func TestShippedProgramInjectsNoFaults(t *testing.T) {
	assignment := regexp.MustCompile(`\bfailpoint\.\w+ = `)
	for _, name := range productFiles(t) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if assignment.Match(text) && path.Dir(name) != injector {
			t.Errorf("%s replaces a hook", name)
		}
		if slices.Contains(importsOf(t, name), module+"/"+injector) && !bytes.HasPrefix(text, []byte("//go:build failpoint\n")) {
			t.Errorf("%s imports %s without the tag failpoint", name, injector)
		}
	}
}

// TestBubblesAreSafeForTheRaceDetector checks that only the package bubble starts one.
func TestBubblesAreSafeForTheRaceDetector(t *testing.T) {
	call := regexp.MustCompile(`\bsynctest\.Test\(`)
	for _, name := range goFiles(t) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if call.Match(text) && path.Dir(name) != "internal/testing/bubble" {
			t.Errorf("%s can crash the race detector: call bubble.Test in place of synctest.Test", name)
		}
	}
}

// refuse tells why pkg must not import imp, or returns "" when it may.
func refuse(pkg, imp string, level map[string]int) string {
	if dep, ok := strings.CutPrefix(imp, module+"/"); ok {
		return refuseOwn(pkg, dep, level)
	}
	if first, _, _ := strings.Cut(imp, "/"); strings.Contains(first, ".") {
		return refuseForeign(pkg, imp)
	}
	isPure := (isLayered(pkg) && level[pkg] < pureBelow || matchesAny(pure, pkg)) && !slices.Contains(impure, pkg)
	if isPure && slices.Contains(effects, imp) && !slices.Contains(exempt[pkg], imp) {
		return "the package has no effects"
	}
	return ""
}

func refuseOwn(pkg, dep string, level map[string]int) string {
	switch f := folderOf(pkg); {
	case dep == testSupport, dep == "internal/app/apptest", dep == "core/coretest":
		return "it is for tests only"
	case !matchesAny(f.imports, dep) && !(isTestSupport(pkg) && matchesPackage("internal/testing/...", dep)):
		return "the rule for " + f.pattern + " does not allow it"
	case isCommandPackage(dep) && pkg != "internal/cli":
		return "only the command table imports command packages"
	case isLayered(pkg) && isLayered(dep) && level[dep] >= level[pkg]:
		return fmt.Sprintf("layer %d may not import layer %d", level[pkg], level[dep])
	case slices.Contains(forbidden[pkg], dep):
		return "the pair is forbidden"
	}
	return ""
}

func refuseForeign(pkg, imp string) string {
	for mod, pkgs := range owners {
		if imp != mod && !strings.HasPrefix(imp, mod+"/") {
			continue
		}
		if matchesAny(pkgs, pkg) {
			return ""
		}
		return fmt.Sprintf("only %s may", strings.Join(pkgs, ", "))
	}
	return "the module has no owner here"
}

// productFiles returns the non-test Go files of the module, with slashes.
func productFiles(t *testing.T) []string {
	t.Helper()
	var files []string
	for _, name := range goFiles(t) {
		if !strings.HasSuffix(name, "_test.go") && !strings.HasPrefix(name, "bench/") {
			files = append(files, name)
		}
	}
	return files
}

// goFiles returns every Go file of the module, tests included, with slashes.
func goFiles(t *testing.T) []string {
	t.Helper()
	var files []string
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		hidden := name != "." && strings.HasPrefix(d.Name(), ".")
		if d.IsDir() && (d.Name() == "testdata" || hidden) {
			return fs.SkipDir
		}
		if !d.IsDir() && !hidden && strings.HasSuffix(name, ".go") {
			files = append(files, filepath.ToSlash(name))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func importsOf(t *testing.T, name string) []string {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	var imports []string
	for _, spec := range f.Imports {
		imp, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			t.Fatal(err)
		}
		imports = append(imports, imp)
	}
	return imports
}

// testSupport is the package that only tests may import.
const testSupport = "internal/cli/clitest"

// injector replaces the hooks of internal/base/failpoint.
const injector = "internal/testing/inject"

// matchesPackage reports whether pkg is pattern, or lies below one that ends in "/...".
func matchesPackage(pattern, pkg string) bool {
	root, tree := strings.CutSuffix(pattern, "/...")
	return pkg == root || tree && strings.HasPrefix(pkg, root+"/")
}

func matchesAny(patterns []string, pkg string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matchesPackage(pattern, pkg) })
}

// isTestSupport reports whether pkg is a helper for tests, such as clitest.
func isTestSupport(pkg string) bool { return strings.HasSuffix(pkg, "test") }

// folderOf returns the rule for pkg, or the zero folder.
func folderOf(pkg string) folder {
	for _, f := range folders {
		if matchesPackage(f.pattern, pkg) {
			return f
		}
	}
	return folder{}
}
