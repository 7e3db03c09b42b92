package news

// TokenCursor returns the cursor of the hooks that call a server with a token. They hear
// what a [Waiter] hears.
func (s *Reader) TokenCursor(token string) *Cursor {
	c := s.Cursor(Waiter)
	c.name = "ace:token/" + token
	return c
}

// Summary counts the news of the notice.
func (u *Update) Summary() Summary { return summarize(u) }
