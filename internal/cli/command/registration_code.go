package command

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

const (
	registrationCodeFlag     = "registration-code-file"
	registrationCodeUsage    = "read the code for registering at a private relay from `FILE`; - is standard input"
	registrationCodeVariable = "ACE_REGISTRATION_CODE"
)

// readRegistrationCode sets Codes and Options.RegistrationCode. The flag is global because
// any command that uses the home relay registers there when necessary. The code is
// read first, so that a damaged one fails before an identity is created.
func (a *Invocation) readRegistrationCode(cmd *cobra.Command) (err error) {
	source, text := registrationCodeVariable, a.Options.Process.TakeEnv(registrationCodeVariable)
	if file, _ := cmd.Flags().GetString(registrationCodeFlag); file != "" {
		source = "--" + registrationCodeFlag
		if hasCode(file) {
			return apperr.SetHint(apperr.Usagef("%s takes a file, because other users can see the arguments of a command", source),
				"pass - and paste the code, or set %s", registrationCodeVariable)
		}
		if text, err = a.registrationCodeFrom(cmd, file); err != nil {
			return err
		}
	} else if userinput.Trim(text) == "" {
		return nil
	}
	if a.Codes, err = parseCodes(source, text); err != nil {
		return err
	}
	a.Options.RegistrationCode = a.Codes[0]
	return nil
}

func hasCode(text string) bool {
	_, err := app.ParseCodes(text)
	return err == nil
}

func parseCodes(source, text string) ([]relayapi.RegistrationCode, error) {
	codes, err := app.ParseCodes(string(userinput.UTF8([]byte(text))))
	if err != nil {
		return nil, apperr.SetHint(apperr.Usagef("%s: %v", source, err), "copy the whole code that ace relay invite printed")
	}
	return codes, nil
}

// AskCodes prompts for registration codes, and adds them to Codes. It returns none if the
// user only presses Enter.
func (a *Invocation) AskCodes(ctx context.Context, question string) ([]relayapi.RegistrationCode, error) {
	text, err := a.AskPasted(ctx, question, app.MaxCodeText, hasCode)
	if err != nil || text == "" {
		return nil, err
	}
	codes, err := parseCodes("your answer", text)
	a.Codes = append(a.Codes, codes...)
	return codes, err
}

// registrationCodeFrom reads a file, or standard input for "-".
func (a *Invocation) registrationCodeFrom(cmd *cobra.Command, file string) (text string, err error) {
	switch {
	case file != "-":
		data, err := userinput.ReadFile(a.ctx, file, app.MaxCodeText)
		return string(data), asUsage(err)
	case a.IO.InTTY && a.IO.ErrTTY && !a.Flags.NoInput:
		return a.AskPasted(a.ctx, "Registration code", app.MaxCodeText, hasCode)
	}
	// The rest of the input is left alone if the command may need it, and is not awaited.
	in, isFile := a.IO.In.(*os.File)
	for len(text) <= app.MaxCodeText && (!hasCode(text) || ownsInput(cmd) && (!isFile || readable(in))) {
		line, err := userinput.Interruptible(a.ctx, func() (string, error) { return config.ReadLine(a.IO.In) })
		switch {
		case errors.Is(err, io.EOF) && text == "":
			return "", apperr.Usagef("--%s: standard input is empty", registrationCodeFlag)
		case errors.Is(err, io.EOF):
			return text, nil
		case err != nil && a.ctx.Err() == nil:
			return "", apperr.Usagef("--%s: %v", registrationCodeFlag, err)
		case err != nil:
			return "", err
		}
		text += line + "\n"
	}
	return text, nil
}

// ownsInput reports whether a command reads nothing but codes from standard input.
func ownsInput(cmd *cobra.Command) bool {
	owns := slices.Contains([]string{"init", "new", "pair", "publish", "move", "add"}, cmd.Name()) || cmd.HasParent() && cmd.Parent().Name() == "room"
	cmd.Flags().Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		if f.Name != registrationCodeFlag && (value == "-" || value == "/dev/stdin" || strings.HasSuffix(f.Name, "-fd")) {
			owns = false
		}
	})
	return owns
}
