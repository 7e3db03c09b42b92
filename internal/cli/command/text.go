package command

import (
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// maxTextLength is the most characters that the schema of ace:text:1 allows.
const maxTextLength = 262144

// TextOptions are the flags that clean the output of a program before it is sent.
type TextOptions struct{ ReplaceInvalid, StripColor bool }

// AddTo defines the flags.
func (o *TextOptions) AddTo(f *pflag.FlagSet) {
	f.BoolVar(&o.ReplaceInvalid, "replace-invalid", false, "replace bytes of the text that are not UTF-8 with U+FFFD")
	f.BoolVar(&o.StripColor, "strip-color", false, "remove colour codes and other terminal escapes from the text")
}

// Clean applies the options to a text.
func (o TextOptions) Clean(text string) string {
	if o.StripColor {
		text = userinput.StripColor(text)
	}
	if o.ReplaceInvalid {
		text = strings.ToValidUTF8(text, "\uFFFD")
	}
	return text
}

// Body returns the body of a text message, after [TextOptions.Clean].
func (o TextOptions) Body(text string) (wire.Value, error) {
	text = o.Clean(text)
	body, err := send.TextBody(text)
	if err != nil {
		return body, WithEncodingHint(err)
	}
	if length := utf8.RuneCountInString(text); length > maxTextLength {
		return wire.Value{}, withFileHint(fault.New(fault.InvalidBody, "the text has %d characters, but at most %d are allowed", length, maxTextLength))
	}
	return body, nil
}

// withFileHint adds the next step to an error about a text that is too long.
func withFileHint(err error) error {
	return apperr.SetHint(err, "send the text as a file: use --file FILE, or --file - --name NAME for standard input")
}

// WithEncodingHint adds the next step to an error about a byte that is not UTF-8.
func WithEncodingHint(err error) error {
	if _, ok := errors.AsType[*userinput.InvalidByteError](err); ok {
		return apperr.SetHint(err, "add --replace-invalid to send it anyway, or convert the text: iconv -f latin1 -t utf-8")
	}
	return err
}

// TextBody returns the body of a text message from an optional TEXT argument. If
// that is missing or "-", it reads standard input and drops the final line break.
func (a *Invocation) TextBody(text []string, o TextOptions) (wire.Value, error) {
	if len(text) > 0 {
		a.warnOfFileAsText(text[0])
	}
	return a.readTextBody(text, o)
}

func (a *Invocation) readTextBody(text []string, o TextOptions) (wire.Value, error) {
	switch {
	case len(text) > 0 && text[0] != "-":
		return o.Body(text[0])
	case len(text) == 0 && a.IO.InTTY:
		return wire.Value{}, apperr.SetHint(apperr.Usagef("the message text is missing"), "give the text in quotes, or - to read it from standard input")
	case a.Options.Passphrase.UsesStdin():
		return wire.Value{}, apperr.Usagef("the passphrase and the text cannot both come from standard input")
	}
	data, err := a.ReadArg("-", wire.MaxPlaintextBytes, fault.InvalidArgument)
	if _, tooLarge := errors.AsType[*userinput.TooLargeError](err); tooLarge {
		return wire.Value{}, withFileHint(app.AsUsage(err))
	}
	if err != nil {
		return wire.Value{}, app.AsUsage(err)
	}
	return o.Body(userinput.Text(data))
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
	return apperr.SetHint(apperr.Usagef("%q after %s would be the text of the message", text[0], flag),
		"to give %s a value, write %[1]s=%s; to use the word as the text, write %[1]s -- %[2]s", flag, text[0])
}
