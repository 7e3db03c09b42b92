package messagecmd

import (
	"time"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// parseBody is [send.ParseBody] with a warning of an integer that is rounded.
func parseBody(a *command.Invocation, source string, data []byte) (wire.Value, error) {
	body, err := send.ParseBody(source, data)
	if err != nil {
		return body, err
	}

	warnOfRounding(a, source, data)
	return body, nil
}

func warnOfRounding(a *command.Invocation, source string, json []byte) {
	if warning := userinput.RoundingWarning(json); warning != "" {
		a.Warn("%s: %s", source, warning)
	}
}

// linesHintDelay is how long a pipe stays open before ace send mentions --lines.
const linesHintDelay = 2 * time.Second

// readText returns the body of a text message. If it has to wait for a pipe, which may
// never end, it tells the person at the terminal about --lines.
func readText(a *command.Invocation, text []string, o command.TextOptions) (wire.Value, error) {
	readsPipe := !a.IO.InTTY && (len(text) == 0 || text[0] == "-")
	if !readsPipe || !a.IO.ErrTTY {
		return a.TextBody(text, o)
	}

	printed := make(chan struct{})
	hint := time.AfterFunc(linesHintDelay, func() {
		defer close(printed)
		a.Say("waiting for the end of the input; to send each line at once, use --lines")
	})

	body, err := a.TextBody(text, o)
	if !hint.Stop() {
		<-printed
	}
	return body, err
}
