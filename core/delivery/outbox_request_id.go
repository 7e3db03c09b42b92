package delivery

import (
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
)

// ErrOtherContent reports that a request ID was repeated with another message.
var ErrOtherContent = errors.New("different content")

func errOtherContent(requestID, earlierID string) error {
	return fault.Wrap(fault.InvalidArgument, fmt.Errorf("the request ID %.80q was already used for message %s, which has %w", requestID, earlierID, ErrOtherContent))
}
