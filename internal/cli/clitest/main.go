package clitest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/goleak"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/testing/emptystore"
	"github.com/ace-toolkit/ace/internal/testing/testnet"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// Run runs a command line in this process. [Main] sets it: the tests inside a
// command package cannot import the package that imports theirs.
var Run func(ctx context.Context, args []string, o command.IO) int

// Main is the TestMain of a package that tests commands. It also makes the test
// binary available as the program "ace", with cheap key encryption. Pass cli.Main
// and cli.Run from an external test package.
func Main(m *testing.M, main func([]string, command.IO) int, run func(context.Context, []string, command.IO) int) {
	Run = run
	failpoint.CheapKeys()
	testnet.DisableDNS()
	testsize.MinParallel(5) // commands mostly wait for disks, timers and other processes
	testscript.Main(leakChecked{m}, map[string]func(){"ace": func() { scriptedAce(main) }})
}

// scriptedAce is the program. With RECEIVER=NAME its --timeout does not pass before
// that identity receives, as a command does that has nothing left but to wait.
func scriptedAce(main func([]string, command.IO) int) {
	testsize.CollectLess()
	o := command.System()
	if name := os.Getenv("RECEIVER"); name != "" {
		o.WithTimeout = TimeoutOnceReceiving(os.Getenv("HOME"), name)
	}
	os.Exit(main(os.Args[1:], o))
}

// TimeoutOnceReceiving delays the expiry of --timeout until an identity in a home folder receives.
func TimeoutOnceReceiving(home, name string) app.TimeoutFunc {
	return TimeoutBehind(func() bool {
		holder, _ := os.ReadFile(filepath.Join(home, ".local/share/ace/identities", name, "store.db-receive.lock"))
		return len(holder) > 0
	})
}

// leakChecked fails a run that leaves goroutines behind.
type leakChecked struct{ *testing.M }

func (m leakChecked) Run() int {
	testsize.Tune()
	emptystore.Use()
	status := m.M.Run()
	if err := goleak.Find(); err != nil && status == 0 {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return status
}
