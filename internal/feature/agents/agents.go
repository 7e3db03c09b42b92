// Package agents routes the mail of one identity to several named agents. A name routes
// mail; it is no access control.
//
// An [Agent] is a caller with a name. A nil *Agent is a caller without one, which sees the
// whole mailbox. An instance is one run of an agent; see [Agent.Join].
//
//   - route.go decides whom a message is for when it is queued or received.
//   - rule.go decides which running instance gets it. Every reader asks there.
//   - state.go says whether an agent can get a message, and whether it has.
//   - announce.go notifies an agent of a message once, and report.go tells the owner if it is stuck.
//   - presence.go knows which instances run.
//   - lease.go keeps the claims of an instance that has exited to wake its agent.
//   - own.go delivers messages between the agents of this identity.
package agents

import (
	"context"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// unnamed stands in the tables for the callers without a name. It is not a valid name.
const unnamed = "-"

// Agent is a caller with a name. It is safe for concurrent use.
type Agent struct {
	name         string
	registry     *Registry
	types        []string                 // see OnlyTypes
	conversation string                   // see OnlyConversation
	joined       atomic.Pointer[Instance] // nil unless Join has been called
}

// Registry is the agents of one identity.
type Registry struct {
	// Now returns Unix seconds, and Tokens the identity's valid tokens. Set them before the first use.
	Now    func() int64
	Tokens func() []Token

	dir string // has one locked file for each running instance
	use func(func(Store) error) error
}

// NewRegistry returns the registry of the store at a path. use provides that store for the
// time of one call.
func NewRegistry(storePath string, use func(func(Store) error) error) *Registry {
	return &Registry{Now: func() int64 { return time.Now().Unix() }, Tokens: func() []Token { return nil }, dir: storePath + "-agents", use: use}
}

// Agent returns the caller with a valid name, or nil for "".
func (r *Registry) Agent(name string) *Agent {
	if name == "" {
		return nil
	}
	return &Agent{name: name, registry: r}
}

// Name returns the agent's name, or "" for nil.
func (a *Agent) Name() string {
	if a == nil {
		return ""
	}
	return a.name
}

// OnlyTypes limits the agent to some message types, so that it claims nothing that it cannot
// handle. None means all. Call it before the first use.
func (a *Agent) OnlyTypes(types []string) { a.types = types }

type contextKey struct{}

// With returns a context whose calls act as a, instead of as the agent of the process.
func With(ctx context.Context, a *Agent) context.Context {
	return context.WithValue(ctx, contextKey{}, a)
}

// From returns the agent that [With] has set, or otherwise the given one.
func From(ctx context.Context, otherwise *Agent) *Agent {
	if a, ok := ctx.Value(contextKey{}).(*Agent); ok {
		return a
	}
	return otherwise
}

// ParseName returns a typed name in lower case. Code: invalid_argument.
func ParseName(typed string) (string, error) {
	name := strings.ToLower(strings.TrimSpace(typed))
	if !threadid.IsAgentName(name) {
		return "", fault.New(fault.InvalidArgument,
			"an agent's name has 1 to %d letters, digits, dots, hyphens or underscores and starts with a letter or a digit, not %.80q", threadid.MaxAgentName, typed)
	}
	return name, nil
}

// FolderName returns the name of the agent that works in a folder. A name that loses letters
// gets a suffix, so that two such folders do not share their mail.
func FolderName(folder string) string {
	const suffixLength = 6
	base, lossy := strings.ToLower(filepath.Base(folder)), false
	name := strings.Trim(strings.Map(func(r rune) rune {
		if threadid.IsAgentName("a" + string(r)) {
			return r
		}
		lossy = lossy || r > '~'
		return '-'
	}, base), "._-")
	if name != "" && !lossy && len(name) <= threadid.MaxAgentName {
		return name
	}
	name = name[:min(len(name), threadid.MaxAgentName-suffixLength-1)]
	return strings.TrimPrefix(name+"-"+suite.Hex256([]byte(base))[:suffixLength], "-")
}
