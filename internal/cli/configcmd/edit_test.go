package configcmd

import (
	"os"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/cli/clitest"
)

func TestEditOffersAnotherTry(t *testing.T) {
	t.Parallel()
	s := clitest.NewStage(t)
	s.Env["EDITOR"] = "sh " + s.Write("editor", `if [ -s "$1" ]; then v=never; else v=blue; fi; echo "color = '$v'" >"$1"`)
	answers, err := os.Open(s.Write("answers", "y\n")) // a file, which the editor inherits unread
	clitest.Must(t, err)
	defer answers.Close()
	var asked strings.Builder
	o := s.IO("")
	o.In, o.Err, o.InTTY, o.ErrTTY = answers, &asked, true, true
	if status := clitest.Run(t.Context(), []string{"config", "edit"}, o); status != 0 || !strings.Contains(asked.String(), `not "blue"`) {
		t.Fatalf("status %d: %s", status, &asked)
	}
	if got := s.Must("config", "get", "color"); got != "never" {
		t.Errorf("color is %q", got)
	}
}
