package mailbox

import (
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/emptystore"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func TestMain(m *testing.M) {
	testsize.Tune()
	emptystore.Use()
	m.Run()
}
