package app

import "github.com/ace-toolkit/ace/internal/app/mailbox"

// Mailbox returns the mailbox of the current endpoint. It is valid as long as that is.
func (s *Session) Mailbox() *mailbox.Mailbox {
	endpoint := s.Endpoint()
	b := mailbox.New(endpoint.Store(), s.Now).WithCauses(endpoint.CauseIn)
	b.DeadlineClock = endpoint.DeadlineClock
	return b
}
