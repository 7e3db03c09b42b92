package command

import (
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/userinput"
)

// TextBody returns the body of a text message from an optional TEXT argument. If
// that is missing or "-", it reads standard input and drops the final line break.
func (a *Invocation) TextBody(text []string) (wire.Value, error) {
	switch {
	case len(text) > 0 && text[0] != "-":
		return app.TextBody(text[0])
	case len(text) == 0 && a.IO.InTTY:
		return wire.Value{}, apperr.Hintf(apperr.Usagef("the message text is missing"), "give the text in quotes, or - to read it from standard input")
	case a.Options.Passphrase.UsesStdin():
		return wire.Value{}, apperr.Usagef("the passphrase and the text cannot both come from standard input")
	}
	data, err := a.ReadArg("-", wire.MaxPlaintextBytes, fault.InvalidArgument)
	if err != nil {
		return wire.Value{}, app.AsUsage(err)
	}
	return app.TextBody(userinput.Text(data))
}

// RefuseValueAsText fails if the TEXT argument is one of a flag's optional values
// and directly follows that flag, as in "--wait relayed".
func (a *Invocation) RefuseValueAsText(text []string, flag string, values ...string) error {
	if len(text) == 0 || !slices.Contains(values, text[0]) {
		return nil
	}
	if i := slices.Index(a.Args, flag); i < 0 || i+1 == len(a.Args) || a.Args[i+1] != text[0] {
		return nil
	}
	return apperr.Hintf(apperr.Usagef("%q after %s would be the text of the message", text[0], flag),
		"to give %s a value, write %[1]s=%s; to use the word as the text, write %[1]s -- %[2]s", flag, text[0])
}
