package transfer

import "github.com/ace-toolkit/ace/internal/backoff"

// Way is how the content of a file moves. Both ways share the states of a transfer. The
// values are stored.
type Way string

// The ways. An outgoing file moves from Undecided to either of the others, and from ByUpload
// to ByParts, but never back.
const (
	Undecided Way = ""
	ByParts   Way = "parts"  // in packets, through the recipient's relay or a link
	ByUpload  Way = "upload" // once to the sender's relay, where each recipient downloads it
)

const (
	// MaxPacketFile is the size up to which a part is cheaper than an upload.
	MaxPacketFile = 64 << 10
	// MaxUploads limits how often a recipient can have a file uploaded. Parts follow.
	MaxUploads = 4

	// The failures of a download without progress at which the recipient asks for parts,
	// and at which it stops until the sender repeats its offer.
	failuresBeforeParts = 2
	maxFailures         = 60
)

// AfterFailure returns what a recipient does when a download has failed some times in a row.
// It goes on trying after it has asked for parts, because the sender may be offline. A delay
// of 0 seconds means that it stops.
func AfterFailure(failures int) (askForParts bool, delay int64) {
	if failures >= maxFailures {
		return true, 0
	}
	return failures >= failuresBeforeParts, backoff.Delay[int64](failures, 1, 3600)
}
