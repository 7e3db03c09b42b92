package delivery

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/dated"
)

// unwrap replaces a wrapper with the message in it, as part of step 7. All later steps see only
// that message. Code: invalid_body.
func (in *incoming) unwrap() error {
	if !dated.IsWrapper(*in.content) {
		return nil
	}

	inner, times, err := dated.Unwrap(*in.content)
	if err != nil {
		return err
	}
	if !in.n.mayBeInWrapper(inner.Type) {
		return fault.New(fault.InvalidBody, "content.body.type: %.80q cannot be wrapped", inner.Type)
	}

	times.WrittenAt = min(times.WrittenAt, in.packet.Timestamp)
	in.content = &inner
	in.times = times
	return nil
}

// checkDeadline rejects a message that arrives after its deadline. The retry
// of a message that arrived in time is a duplicate, even if the seen store has evicted it.
func (in *incoming) checkDeadline(tx *store.Tx) error {
	expired := in.times.ValidUntil != 0 && in.n.correctedTime(in.now) >= in.times.ValidUntil
	if !expired {
		return nil
	}

	stored, err := in.isStored(tx)
	if err != nil {
		return err
	}
	if stored {
		return &stop{Duplicate, errSeen}
	}
	return reject(fault.New(fault.Expired, "the message arrived after its deadline"))
}
