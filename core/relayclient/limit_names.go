package relayclient

import (
	"errors"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/core/wire"
)

// ErrHandleLimit comes with relay_unavailable from [Client.PutCard] (07#descriptors-and-cards).
var ErrHandleLimit = fmt.Errorf("one network can claim only %d new handles in 24 hours", wire.HandleClaimsPerNetworkPerDay)

// reachedLimit returns the limit that a message of our relay states, or nil. It repeats only
// known texts, because a relay may write anything.
func reachedLimit(message string) error {
	switch message {
	case "the byte budget of the client network is used up",
		"the relay has too many open streams",
		"this identity has too many open streams",
		"too many requests are in progress",
		"too many uploads and downloads are in progress",
		"the relay is short of memory":
		return errors.New(message)
	}

	if strings.HasPrefix(message, "card.handle: this network has bound ") {
		return ErrHandleLimit
	}

	var rate uint32
	if _, err := fmt.Sscanf(message, "more than %d requests per minute", &rate); err == nil {
		return fmt.Errorf("its limit for this kind of request is %d requests per minute", rate)
	}
	return nil
}
