package doctest_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/testing/testnet"
)

// exampleAddress is the relay's address in the pages.
const exampleAddress = "192.168.1.20"

// promptLine matches a command of a console block, such as "ann$ ace pull".
var promptLine = regexp.MustCompile(`(?m)^([a-z]+)\$ (.+)$`)

// TestTwoMachines runs the console blocks of the pages that show two people.
// Each name in a prompt has its own home directory.
func TestTwoMachines(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"README.md", "docs/tutorial.md"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			address := testnet.Reserve(t).String()
			var blocks []block
			for _, b := range readPage(t, name).blocks {
				if b.language == "console" {
					b.code = consoleScript(strings.ReplaceAll(b.code, exampleAddress, address))
					blocks = append(blocks, b)
				}
			}
			if len(blocks) == 0 {
				t.Fatal("found no console block")
			}
			checkSession(t, blocks)
		})
	}
}

// consoleScript turns a console block into shell code, without its output.
func consoleScript(code string) string {
	script := "top=$HOME\n"
	for _, m := range promptLine.FindAllStringSubmatch(code, -1) {
		script += fmt.Sprintf("HOME=$top/%s; mkdir -p \"$HOME\"; cd\n%s\n", m[1], unattended(m[2]))
	}
	return script + "HOME=$top\n"
}

// unattended adds what a person does for a command: leaving it running in its
// own terminal, answering its questions, and passing the link on.
func unattended(command string) string {
	switch {
	case strings.HasPrefix(command, "ace relay serve"):
		return command + ` >relay.log &
until grep -qs ready relay.log; do kill -0 $!; sleep 0.1; done`
	case strings.HasPrefix(command, "ace pair"):
		return command + ` --yes >"$top/link" &
until grep -qs '/join#' "$top/link"; do kill -0 $!; sleep 0.1; done`
	case strings.HasPrefix(command, "ace join"):
		return strings.Replace(command, "LINK", `--yes "$(grep '/join#' "$top/link")"`, 1) + "\nwait $!"
	case strings.HasPrefix(command, "ace listen"):
		return command + " >listen.log &"
	}
	return command
}
