package relayclient

import (
	"bytes"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/relayapi"
)

const (
	// roomLifetime is how long a report of room is used. Other processes may fill the queue.
	roomLifetime = 3 * time.Second
	maxRooms     = 1024
)

// rooms holds the room that relays have lately reported, by recipient.
type rooms struct {
	mu      sync.Mutex
	reports map[string]roomReport
}

type roomReport struct {
	relayapi.Room
	at time.Time
}

// note records the room, which may be nil, that a relay reported for a canonical packet.
// Concurrent answers arrive in any order, so the least room counts.
func (r *rooms) note(packet []byte, room *relayapi.Room) {
	const member = `,"to":"` // the last one
	start := bytes.LastIndex(packet[max(0, len(packet)-128):], []byte(member))
	if room == nil || start < 0 {
		return
	}
	recipient := string(bytes.TrimSuffix(packet[max(0, len(packet)-128)+start+len(member):], []byte(`"}`)))
	r.mu.Lock()
	defer r.mu.Unlock()
	report := roomReport{*room, time.Now()}
	if earlier, ok := r.reports[recipient]; ok && time.Since(earlier.at) < roomLifetime {
		report.Entries, report.Bytes = min(report.Entries, earlier.Entries), min(report.Bytes, earlier.Bytes)
	} else if r.reports == nil || len(r.reports) >= maxRooms {
		r.reports = map[string]roomReport{}
	}
	r.reports[recipient] = report
}

// TakeRoom returns the least room for a recipient that a relay has reported in the last
// seconds, and forgets it.
func (c *Client) TakeRoom(recipient string) (room relayapi.Room, ok bool) {
	c.rooms.mu.Lock()
	defer c.rooms.mu.Unlock()
	report, ok := c.rooms.reports[recipient]
	delete(c.rooms.reports, recipient)
	return report.Room, ok && time.Since(report.at) < roomLifetime
}
