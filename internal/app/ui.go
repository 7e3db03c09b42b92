package app

import (
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// UI is how an [App] talks to the user. Every field may be nil. The functions may
// be called from any goroutine.
type UI struct {
	// Passphrase asks for the passphrase of an identity that has no other source.
	Passphrase func(ctx context.Context, identity string) ([]byte, error)
	// Mistyped is called before a wrong passphrase is asked for again. Without it, the first
	// wrong passphrase is an error.
	Mistyped func()
	// OfferUnlock is called before Passphrase if the given command line would make later
	// prompts unnecessary.
	OfferUnlock func(commandLine string)
	// Confirm returns nil to continue, or the error that stops the operation.
	// Without it, the operation continues with a warning.
	Confirm func(ctx context.Context, q Question) error
	// Notify shows a notice.
	Notify func(Remark)
}

// Question asks whether to continue with something that is allowed but unusual.
type Question struct {
	Warning string // what is unusual
	Prompt  string // a yes-or-no question
}

// Level is the importance of a [Remark].
type Level int

// The levels of notices, least important first.
const (
	LevelDetail Level = iota
	LevelInfo
	LevelWarning
)

// Remark is a message for the user. Its text is safe to print on a terminal.
type Remark struct {
	Level Level
	Text  string
}

// Warn shows a warning.
func (a *App) Warn(format string, args ...any) { a.notify(LevelWarning, format, args...) }

// Say reports progress.
func (a *App) Say(format string, args ...any) { a.notify(LevelInfo, format, args...) }

func (a *App) notify(level Level, format string, args ...any) {
	if a.ui.Notify != nil {
		// The arguments may contain text from a relay or a peer.
		a.ui.Notify(Remark{level, termtext.Text(fmt.Sprintf(format, args...))})
	}
}

type confirmKey struct{}

// WithConfirm returns a context in which ask replaces [UI.Confirm]. A server uses it to put the
// question to the person who made the request.
func WithConfirm(ctx context.Context, ask func(context.Context, Question) error) context.Context {
	return context.WithValue(ctx, confirmKey{}, ask)
}

// ConfirmUnusual asks a question; see [UI.Confirm].
func (a *App) ConfirmUnusual(ctx context.Context, q Question) error {
	if ask, ok := ctx.Value(confirmKey{}).(func(context.Context, Question) error); ok {
		return ask(ctx, q)
	}
	if a.ui.Confirm == nil {
		a.Warn("%s", q.Warning)
		return nil
	}
	return a.ui.Confirm(ctx, q)
}
