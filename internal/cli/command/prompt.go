package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Ask asks a question on the terminal and returns the answer, or the default
// for an empty one.
func (a *Invocation) Ask(ctx context.Context, question, byDefault string) (string, error) {
	if byDefault != "" {
		question += " [" + byDefault + "]"
	}
	fmt.Fprintf(a.IO.Err, "%s: ", question)
	line, err := userinput.Interruptible(ctx, func() (string, error) { return config.ReadLine(a.IO.In) })
	if err != nil {
		fmt.Fprintln(a.IO.Err) // end the line of the prompt
	}
	if err != nil && ctx.Err() != nil {
		return "", err
	}
	if err != nil {
		return "", Declined("no answer", "pass the answer as a flag; see "+a.Options.Command+" --help")
	}
	if line = strings.TrimSpace(line); line == "" {
		return byDefault, nil
	}
	return line, nil
}

// Confirm asks a yes/no question and fails unless the answer is yes or --yes is set.
func (a *Invocation) Confirm(ctx context.Context, question string) error {
	if a.Flags.Yes {
		return nil
	}
	if !a.Interactive() {
		return Declined("confirmation needed: "+question, "without a terminal, pass --yes")
	}
	answer, err := a.Ask(ctx, question+" (y/N)", "")
	if err != nil {
		return err
	}
	if answer = strings.ToLower(answer); answer != "y" && answer != "yes" {
		return Declined("not confirmed", "to go ahead, run the command again and answer y")
	}
	return nil
}

// ConfirmName guards a destructive action. The user must type name, or pass --yes
// with given equal to name.
func (a *Invocation) ConfirmName(ctx context.Context, question, name, given string) error {
	switch {
	case a.Flags.Yes && given == name:
		return nil
	case a.Flags.Yes || given != "":
		return Declined("not confirmed: "+question, "give --yes and --confirm "+view.ShellQuote(name))
	case !a.Interactive():
		return Declined("confirmation needed: "+question, "give --yes and --confirm "+view.ShellQuote(name))
	}
	answer, err := a.Ask(ctx, question+" Type "+name, "")
	if err != nil {
		return err
	}
	if answer != name {
		return Declined("not confirmed", "you did not type "+name+", so nothing was changed")
	}
	return nil
}

// AskPassphrase asks for a passphrase without showing it.
func (a *Invocation) AskPassphrase(ctx context.Context, question string) ([]byte, error) {
	fmt.Fprintf(a.IO.Err, "%s: ", question)
	pass, err := a.IO.Password(ctx)
	fmt.Fprintln(a.IO.Err)
	if err != nil && ctx.Err() != nil {
		return nil, err
	}
	if err != nil {
		return nil, Declined("no passphrase", "type it, or name its source with --passphrase-file, --passphrase-fd or --passphrase-command")
	}
	return pass, nil
}

// AskNewPassphrase asks for a passphrase twice. It returns nil for an empty one.
func (a *Invocation) AskNewPassphrase(ctx context.Context, what string) ([]byte, error) {
	return a.AskPassphraseTwice(ctx, "Passphrase for "+what+" (empty for none)")
}

// AskPassphraseTwice is [Invocation.AskNewPassphrase] with the caller's own question.
func (a *Invocation) AskPassphraseTwice(ctx context.Context, question string) ([]byte, error) {
	for attempt := 1; ; attempt++ {
		first, err := a.AskPassphrase(ctx, question)
		if err != nil || len(first) == 0 {
			return nil, err
		}
		second, err := a.AskPassphrase(ctx, "Repeat the passphrase")
		if err != nil {
			clear(first)
			return nil, err
		}

		same := bytes.Equal(first, second)
		clear(second)
		if same {
			return first, nil
		}
		clear(first)

		if attempt == app.PassphraseAttempts {
			return nil, Declined("the two passphrases differ", "nothing was changed; run the command again")
		}
		fmt.Fprintln(a.IO.Err, "The two entries differ. Try again.")
	}
}

// Declined returns the error for a prompt that was refused or not answered.
func Declined(what, hint string) error {
	return apperr.SetHint(&apperr.StatusError{Status: apperr.ExitDeclined, Code: apperr.CodeDeclined, Err: errors.New(what)}, "%s", hint)
}
