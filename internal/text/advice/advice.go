// Package advice holds next steps as data, and renders them for one reader.
package advice

import (
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Actor says who takes a step.
type Actor string

// The actors.
const (
	You      Actor = "you"      // whoever uses the identity
	Owner    Actor = "owner"    // the identity's owner, and not an agent
	Peer     Actor = "peer"     // the other side
	Operator Actor = "operator" // the relay's operator
)

// Step is one thing to do.
type Step struct {
	Actor Actor
	// Text is a lower-case clause. The command of a peer or an operator completes it, and the
	// reader's own command follows it after a colon.
	Text string
	// Args are the arguments of an ace command, or nil. A word in capitals, such as FILE, is
	// for the actor to fill in.
	Args []string
	// Optional marks a step that only informs, saves time, or applies if its text says so.
	Optional bool
}

// Must returns a step that the actor has to take.
func (a Actor) Must(text string, args ...string) Step {
	return Step{Actor: a, Text: text, Args: args}
}

// May returns an optional step.
func (a Actor) May(text string, args ...string) Step {
	return Step{Actor: a, Text: text, Args: args, Optional: true}
}

// Advice says what the matter is and what changes it. The zero value says nothing.
type Advice struct {
	Summary string // a lower-case clause without a full stop, or ""
	Steps   []Step
}

// New returns the advice with a summary and steps.
func New(summary string, steps ...Step) Advice {
	return Advice{Summary: summary, Steps: steps}
}

// Then returns a copy of a with more steps.
func (a Advice) Then(steps ...Step) Advice {
	return New(a.Summary, slices.Concat(a.Steps, steps)...)
}

// String renders the advice for the owner of the default identity.
func (a Advice) String() string { return Reader{}.Render(a) }

// Role says what a reader can do.
type Role int

// The roles.
const (
	Person Role = iota // the owner
	Agent              // a program that runs commands, but leaves the owner's steps alone
	Tool               // the caller of a tool, which runs no command
)

// Reader is whoever reads advice. The zero value is the owner of the default identity.
type Reader struct {
	Role Role
	// Command, if not nil, turns quoted arguments into a command line that selects the
	// reader's identity and data folder.
	Command func(args string) string
}

// Steps returns the steps that are of use to the reader. For a program, they end where only the
// owner can go on, because the later steps depend on that one.
func (r Reader) Steps(a Advice) []Step {
	if r.Role == Person {
		return a.Steps
	}

	var steps []Step
	for _, step := range a.Steps {
		needsShell := r.Role == Tool && step.Actor == You && step.Args != nil
		switch {
		case step.Optional && (step.Actor == Owner || needsShell):
			continue
		case step.Actor == Owner:
			return append(steps, You.Must("an agent cannot change that, so tell the owner"))
		case needsShell:
			step = Owner.Must("for your owner: "+step.Text, step.Args...)
		}
		steps = append(steps, step)
	}
	return steps
}

// Render returns the summary and the reader's steps as one line that is safe for a terminal.
func (r Reader) Render(a Advice) string {
	var clauses []string
	if a.Summary != "" {
		clauses = append(clauses, a.Summary)
	}

	for _, step := range r.Steps(a) {
		clauses = append(clauses, r.clause(step))
	}
	return termtext.Line(strings.Join(clauses, "; "))
}

func (r Reader) clause(step Step) string {
	if step.Args == nil {
		return step.Text
	}

	var words []string
	for _, arg := range step.Args {
		words = append(words, ShellQuote(arg))
	}
	args := strings.Join(words, " ")

	switch {
	case step.Actor == Peer, step.Actor == Operator: // it runs on another machine
		return step.Text + " ace " + args
	case r.Command == nil:
		return step.Text + ": ace " + args
	}
	return step.Text + ": " + r.Command(args)
}

// ShellQuote quotes a word for a POSIX shell if necessary.
func ShellQuote(word string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:@,+="
	if word != "" && strings.Trim(word, plain) == "" {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
