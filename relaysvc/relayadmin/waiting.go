package relayadmin

import (
	"cmp"
	"slices"

	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// maxSenders limits [Waiting.Senders].
const maxSenders = 100

// Waiting describes the packets that an identity has not acknowledged. They include receipts,
// which the relay cannot tell from messages.
type Waiting struct {
	OldestAt    int64    `json:"oldest_at"` // when the relay accepted the oldest packet
	OldestFrom  string   `json:"oldest_from"`
	SenderCount int      `json:"sender_count"`
	Senders     []Sender `json:"senders"` // the 100 with the most bytes, largest first
}

// Sender is one sender's part of a queue.
type Sender struct {
	ACEID    string `json:"ace_id"`
	Entries  int64  `json:"entries"`
	Bytes    int64  `json:"bytes"`
	OldestAt int64  `json:"oldest_at"`
}

// newWaiting summarises shares that are ordered by age. It returns nil if there are none.
func newWaiting(shares []relaydb.QueueShare) *Waiting {
	if len(shares) == 0 {
		return nil
	}

	senders := make([]Sender, len(shares))
	for i, s := range shares {
		senders[i] = Sender{ACEID: s.Sender, Entries: s.Entries, Bytes: s.Bytes, OldestAt: s.OldestAt}
	}
	slices.SortStableFunc(senders, func(a, b Sender) int { return cmp.Compare(b.Bytes, a.Bytes) })

	return &Waiting{
		OldestAt:    shares[0].OldestAt,
		OldestFrom:  shares[0].Sender,
		SenderCount: len(senders),
		Senders:     senders[:min(len(senders), maxSenders)],
	}
}
