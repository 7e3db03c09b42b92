package relaysvc

import "context"

// Activity summarises a relay's load without identifying any client.
type Activity struct {
	Sends   int // accepted and queued since the start
	Streams int // open
	Agents  int // registered
	Queued  int // entries that wait for their recipients
}

// Activity returns the current totals. It counts stored rows, so it is meant for
// development. Code: storage_failed.
func (s *Server) Activity(ctx context.Context) (Activity, error) {
	a := Activity{Sends: int(s.metrics.sends[sendQueued].value()), Streams: s.hub.count()}
	var err error
	a.Agents, a.Queued, err = s.db.Totals(ctx)
	return a, err
}
