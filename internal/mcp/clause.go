package mcp

import (
	"errors"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// toolRef names a tool, or one of its actions, in a [clause].
type toolRef struct{ tool, action string }

var (
	aceAsk      = toolRef{tool: askName}
	aceFiles    = toolRef{tool: "ace_files"}
	aceIdentity = toolRef{tool: "ace_identity"}
	aceInbox    = toolRef{tool: "ace_inbox"}
	aceNetwork  = toolRef{tool: "ace_network"}
	aceOutbox   = toolRef{tool: "ace_outbox"}
	aceSend     = toolRef{tool: "ace_send"}
	aceThreads  = toolRef{tool: "ace_threads"}
)

func (r toolRef) withAction(name string) toolRef { return toolRef{r.tool, name} }

func (r toolRef) String() string {
	if r.action == "" {
		return r.tool
	}
	return "the action " + r.action + " of " + r.tool
}

// clause is a part of the instructions, of a description or of a hint. A caller sees it only if
// it may use everything that the clause refers to.
type clause struct {
	text  string
	needs []toolRef
}

// say formats a clause, which needs the tools among args.
func say(format string, args ...any) clause {
	c := clause{text: fmt.Sprintf(format, args...)}
	for _, arg := range args {
		if r, ok := arg.(toolRef); ok {
			c.needs = append(c.needs, r)
		}
	}
	return c
}

func joinClauses(clauses []clause, separator string) string {
	var texts []string
	for _, c := range clauses {
		texts = append(texts, c.text)
	}
	return strings.Join(texts, separator)
}

// addSentences returns a text followed by clauses that are whole sentences.
func addSentences(text string, sentences []clause) string {
	return strings.TrimSpace(text + " " + joinClauses(sentences, " "))
}

// hintParts is the error directly below a hint that consists of clauses.
type hintParts struct {
	error
	clauses   []clause
	separator string
}

func (h *hintParts) Unwrap() error { return h.error }

// hinted returns the error with the hint for a caller that may use everything.
func (h *hintParts) hinted() error {
	return apperr.SetHint(h, "%s", joinClauses(h.clauses, h.separator))
}

// setHint is [apperr.SetHint] for a hint that refers to tools.
func setHint(err error, clauses ...clause) error {
	if err == nil {
		return nil
	}
	parts := &hintParts{error: err, clauses: clauses, separator: "; "}
	return parts.hinted()
}

// defaultHint is like setHint but keeps an existing hint.
func defaultHint(err error, clauses ...clause) error {
	if _, hinted := errors.AsType[*apperr.Hinted](err); hinted {
		return err
	}
	return setHint(err, clauses...)
}

// badCall is [badArgument] for a hint that refers to tools.
func badCall(hint clause, format string, args ...any) error {
	return setHint(fault.New(fault.InvalidArgument, format, args...), hint)
}
