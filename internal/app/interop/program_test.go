package interop_test

import (
	"os"
	"testing"

	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/testing/emptystore"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

// TestMain makes the test binary the program ace when ACE_TEST_PROGRAM is set,
// so that tests run the real program as a process of its own.
func TestMain(m *testing.M) {
	failpoint.CheapKeys()
	if os.Getenv("ACE_TEST_PROGRAM") != "" {
		os.Exit(cli.Main(os.Args[1:], cli.System()))
	}
	testsize.Tune()
	emptystore.Use()
	os.Exit(m.Run())
}
