package app

import (
	"context"
	"sync"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/secretscan"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// secretPrompt asks a person whether a secret may leave.
type secretPrompt struct {
	ask func(context.Context, Question) error

	mu      sync.Mutex
	answers map[string]error // by the digest of the content
}

type secretPromptKey struct{}

// WithSecretPrompt returns a context in which a file or message that contains a secret is
// queued if ask returns nil. Without one, it is refused. ask is called once for the same
// content, so the context should serve a single request of the owner.
func WithSecretPrompt(ctx context.Context, ask func(context.Context, Question) error) context.Context {
	return context.WithValue(ctx, secretPromptKey{}, &secretPrompt{ask: ask, answers: map[string]error{}})
}

// ReleaseSecrets decides whether content in which secrets were found may leave. subject
// names the content, and digest identifies it.
func (s *Session) ReleaseSecrets(ctx context.Context, subject, digest string, found secretscan.Kinds) error {
	if found == 0 {
		return nil
	}
	sender, err := s.Sender()
	if err != nil {
		return err
	}
	if sender.IsAutomatic() && s.Rules().Secrets != "" {
		if found &^= secretscan.Replaceable; found == 0 {
			return nil // policy.secrets decides when the message is queued
		}
	}
	finding := termtext.Line(subject) + " contains " + found.String()
	prompt, _ := ctx.Value(secretPromptKey{}).(*secretPrompt)
	if prompt == nil || sender != policy.Owner {
		return apperr.SetHint(fault.New(fault.NotPermitted, "%s", finding), "nothing was queued; leave the secret out, because only the owner can send it, with ace send")
	}
	prompt.mu.Lock()
	defer prompt.mu.Unlock()
	if _, asked := prompt.answers[digest]; !asked {
		prompt.answers[digest] = prompt.ask(ctx, Question{Warning: finding, Prompt: "Give this secret to the recipient?"})
	}
	return prompt.answers[digest]
}

// ReleaseBody is releaseSecrets for the body of a message. A registration code may pass,
// because an operator hands it to others as a text.
func (s *Session) ReleaseBody(ctx context.Context, body wire.Value) error {
	text := body.Canonical()
	found := secretscan.In(text) &^ secretscan.RegistrationCode
	if found == 0 {
		return nil
	}
	return s.ReleaseSecrets(ctx, "the message", suite.Hex256(text), found)
}

// ConfirmSecrets asks the prompt of [WithSecretPrompt] whether a corrected text may leave.
// finding says which secrets it contains.
func ConfirmSecrets(ctx context.Context, finding string) error {
	prompt, ok := ctx.Value(secretPromptKey{}).(*secretPrompt)
	if !ok {
		return apperr.SetHint(fault.New(fault.NotPermitted, "%s", finding), "the message still waits; leave the secret out")
	}
	return prompt.ask(ctx, Question{Warning: finding, Prompt: "Give this to the recipient?"})
}
