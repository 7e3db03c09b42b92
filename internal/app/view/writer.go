package view

import "github.com/ace-toolkit/ace/core/store"

// WrittenBy is the token, agent or handler of this identity that wrote a message. Both names are
// null for a program that has neither.
type WrittenBy struct {
	Agent *string `json:"agent"`
	Token *string `json:"token"`

	name string
}

// NewWrittenBy returns nil unless a program of this identity is the writer.
func NewWrittenBy(w store.Writer) *WrittenBy {
	if !w.Program {
		return nil
	}
	return &WrittenBy{OrNull(w.Agent), OrNull(w.Token), w.String()}
}

// Note names the writer, and says that its text does not have the owner's authority.
func (w *WrittenBy) Note() string { return w.name + " (untrusted text)" }
