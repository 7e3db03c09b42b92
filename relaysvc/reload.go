package relaysvc

// limits returns the current limits.
func (s *Server) limits() *Limits { return s.bounds.Load() }

// Reload applies new limits, where zero means the default, and reloads the
// certificate. Invalid limits change nothing. If the new certificate fails to
// load, the old one stays in use. Connections and data beyond a lowered limit
// are kept. BodyMemory cannot be changed. Codes: invalid_argument,
// storage_failed.
func (s *Server) Reload(limits Limits) error {
	if err := limits.check(); err != nil {
		return err
	}
	s.bounds.Store(&limits)
	s.hub.bound(limits.StreamsPerIdentity, limits.Streams)
	s.connections.bound(connectionLimit(limits.Connections))
	if s.certificate == nil {
		return nil
	}
	return s.certificate.reload(s.config.Clock())
}

// bound changes the stream limits. Streams beyond a lower limit stay open.
func (h *hub) bound(perIdentity, limit int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.perIdentity, h.limit = perIdentity, limit
}
