package relaysvc

// limits returns the current limits.
func (s *Server) limits() *Limits { return s.bounds.Load() }

// unlimited is a limit that no relay reaches, and that sums cannot overflow.
const unlimited = 1 << 50

func (s *Server) setLimits(limits Limits) {
	limits.NetworkStored = s.perNetwork(limits.NetworkStored)
	limits.NetworkQueued = s.perNetwork(limits.NetworkQueued)
	limits.Publications = s.perNetwork(limits.Publications)
	limits.StrangersFrom = s.perNetwork(limits.StrangersFrom)
	s.bounds.Store(&limits)
}

// perNetwork applies Config.NoNetworkLimits to a limit that counts per client network.
func (s *Server) perNetwork(limit int64) int64 {
	if s.config.NoNetworkLimits {
		return unlimited
	}
	return limit
}

// Reload applies new limits, where zero means the default, and reloads the
// certificate. Invalid limits change nothing. If the new certificate fails to
// load, the old one stays in use. Connections and data beyond a lowered limit
// are kept. BodyMemory cannot be changed. Codes: invalid_argument,
// storage_failed.
func (s *Server) Reload(limits Limits) error {
	if err := limits.check(); err != nil {
		return err
	}
	s.setLimits(limits)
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
