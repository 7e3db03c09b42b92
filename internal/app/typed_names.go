package app

import (
	"strings"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NoteTypedName records by which of its names the user has called a peer, so that output can use
// the same one. It ignores a typed ID, a room and the own identity.
func (s *Session) NoteTypedName(aceID, typed string) {
	digits := strings.TrimPrefix(userinput.MessageID(typed), wire.ACEID(""))
	isID := strings.HasPrefix(aceID, wire.ACEID(digits))
	if wire.IsACEID(aceID) && aceID != s.ACEID() && !isID {
		s.typedNames.Store(aceID, userinput.Trim(typed))
	}
}

// TypedName returns the name that [Session.NoteTypedName] has recorded for a peer, or "".
func (s *Session) TypedName(aceID string) string {
	stored, _ := s.typedNames.Load(aceID)
	name, _ := stored.(string)
	return name
}
