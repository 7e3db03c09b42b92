package app

import "context"

// Settle makes a session from [App.Unlock] what [App.OpenAs] returns. It closes s if it fails.
func (a *App) Settle(ctx context.Context, s *Session) (*Session, error) {
	if id := s.Identity(); s.Relay() == "" && !a.UsesMesh(id) {
		s.Close()
		return nil, a.ErrNoRelay(id)
	}
	return a.settled(ctx, s, true)
}

// SettleRestored does for a session from [App.OpenLocal] what a restored identity needs before it
// sends or fetches. The session stays open if that fails.
func (s *Session) SettleRestored(ctx context.Context) error {
	return s.app.settleRestored(ctx, s, true)
}
