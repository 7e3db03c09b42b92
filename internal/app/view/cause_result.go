package view

import (
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/text/advice"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// CauseResult says why a message has not arrived, and what to do.
type CauseResult struct {
	// Reasons has every cause that the observations allow. There is one if the cause is known.
	Reasons []string     `json:"reasons"`
	Summary string       `json:"summary"`
	Steps   []StepResult `json:"steps"`

	next string
}

// StepResult is one step of advice.
type StepResult struct {
	Actor    string   `json:"actor"` // you, owner, peer or operator
	Text     string   `json:"text"`
	Args     []string `json:"args"` // of an ace command; empty if the step has none
	Optional bool     `json:"optional"`
}

// NewCauseResult converts a cause for a reader. It returns nil if nothing is in the way.
func NewCauseResult(c access.Cause, reader advice.Reader) *CauseResult {
	if !c.Exists() {
		return nil
	}

	r := &CauseResult{
		Summary: termtext.Line(c.Summary),
		Steps:   NewStepResults(c.Advice, reader),
		next:    reader.Render(advice.New("", c.Steps...)),
	}
	for _, reason := range c.Reasons {
		r.Reasons = append(r.Reasons, string(reason))
	}
	return r
}

// NewStepResults converts the steps that are of use to a reader.
func NewStepResults(a advice.Advice, reader advice.Reader) []StepResult {
	steps := []StepResult{}
	for _, step := range reader.Steps(a) {
		steps = append(steps, StepResult{
			Actor:    string(step.Actor),
			Text:     step.Text,
			Args:     append([]string{}, step.Args...),
			Optional: step.Optional,
		})
	}
	return steps
}

// Next returns the steps as one line, or "".
func (r *CauseResult) Next() string { return r.next }

// String returns the summary and the steps as one line.
func (r *CauseResult) String() string {
	if r.next == "" {
		return r.Summary
	}
	return r.Summary + "; " + r.next
}
