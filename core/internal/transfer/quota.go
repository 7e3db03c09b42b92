package transfer

// Limits on the rows that one peer can cause at the recipient.
const (
	// MaxAnnounced is the number of arriving files from which a description without parts
	// is no longer kept. Its sender repeats it after the parts.
	MaxAnnounced = 1000
	// MaxArriving is the number of arriving files from which a new one is refused.
	MaxArriving = 10_000
	// MaxRefused is the number of refusals that are remembered.
	MaxRefused = 1000
)

// Quota is the recipient's limit for all files and its use, in bytes.
//
// Stored bytes count against every peer. The bytes that a peer has only declared count
// against that peer alone, so it cannot keep the others out without uploading.
type Quota struct {
	Total    int64
	Stored   int64 // parts and captions from all peers
	Declared int64 // the missing parts of this peer's arriving files
}

// Admits reports whether a new file may start.
func (q Quota) Admits(size int64) bool { return q.Stored+q.Declared+size <= q.Total }

// Fits reports whether a part or a caption of an admitted file may be stored.
func (q Quota) Fits(size int64) bool { return q.Stored+size <= q.Total }
