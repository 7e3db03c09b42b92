// Package services installs, renews, inspects and removes the background services of a
// user on behalf of a command: listeners, HTTP servers and relays. Start at [Host].
//
// Package internal/app/service writes the definitions and calls systemd or launchd. This
// package adds the checks, prompts, hints and results that the commands share.
package services

import (
	"context"

	"github.com/ace-toolkit/ace/internal/app"
)

// Host manages the user's services on this machine for one command.
type Host struct {
	App *app.App

	// Getenv returns a variable of the environment, or "" if it is not set.
	Getenv func(name string) string
	// Environ returns all variables as NAME=VALUE.
	Environ func() []string
	// CatchSignals makes a signal cancel the command's context instead of ending the process.
	CatchSignals func()

	// Interactive says that a person can answer questions.
	Interactive bool
	// MayOffer says that the command may propose a service that the user has not asked for.
	MayOffer bool
	// Confirm asks a question, and fails unless the answer is yes.
	Confirm func(ctx context.Context, question string) error
}
