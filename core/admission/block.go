package admission

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
)

// NoRevision is the previous revision of a peer that has no block decision yet.
const NoRevision = -1

// NextRevision returns the revision of a block decision made at now (05#blocks).
// It is max(previous + 1, now), so that it also exceeds the revisions of a lost
// store. Code: invalid_argument if that is not a valid wire integer.
func NextRevision(previous, now int64) (int64, error) {
	next := max(previous+1, now)
	return next, fault.Wrapf(fault.InvalidArgument, wire.CheckTime(next), "block revision")
}
