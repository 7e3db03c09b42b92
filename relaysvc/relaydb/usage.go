package relaydb

import (
	"sync"

	"github.com/ace-toolkit/ace/relaysvc/packetlog"
)

// usage tracks the bytes of each log segment that belong to committed entries.
type usage struct {
	mu   sync.Mutex
	live map[int64]int64 // by start; guarded by mu
}

// used is a range of the log that became live or, with a negative size, dead.
type used struct{ place, size int64 }

const selectUsed = "SELECT coalesce(sum(size + ?), 0) FROM entries WHERE place >= ? AND place < ?"

// init loads the usage from the database.
func (u *usage) init(t *tx) error {
	u.live = map[int64]int64{}
	for _, s := range t.log.Segments() {
		var size int64
		if _, err := t.row(selectUsed, []any{metadataSize, s.Start, s.End}, &size); err != nil {
			return err
		}
		u.live[s.Start] = size
	}
	return nil
}

// change applies the changes of a commit.
func (u *usage) change(log *packetlog.Log, changes []used) {
	if len(changes) == 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, c := range changes {
		if start, ok := log.SegmentOf(c.place); ok {
			u.live[start] += c.size
		}
	}
}

func (u *usage) of(s packetlog.Segment) int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.live[s.Start]
}

func (u *usage) forget(s packetlog.Segment) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.live, s.Start)
}
