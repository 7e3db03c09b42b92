package relayclient

import (
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/relayerr"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// The causes of refusals that a relay's operator has decided.
var (
	// ErrPrivateRelay comes with not_permitted from [Client.Register].
	ErrPrivateRelay = errors.New("the relay is private")
	// ErrCodeRefused comes with not_permitted from [Client.Register].
	ErrCodeRefused = errors.New("the registration code is used, expired or unknown")
	// ErrBanned comes with relay_unavailable.
	ErrBanned = relayerr.ErrBanned
)

// ErrRelayFull comes with relay_unavailable while the relay has no room for new data.
var ErrRelayFull = relayerr.ErrFull

// messageFull comes with rate_limited from our relay.
const messageFull = "the relay's disk is full"

// errRestored comes with relay_unavailable; see [relayapi.MessageRestored].
var errRestored = errors.New("the relay's database has just been restarted or restored")

// operatorRefusal returns the cause that an error body of our relay states, or nil.
func operatorRefusal(code fault.Code, body []byte) error {
	switch message := errorMessage(body); {
	case code == fault.NotPermitted && message == relayapi.MessageClosed:
		return ErrPrivateRelay
	case code == fault.NotPermitted && message == relayapi.MessageCodeRefused:
		return ErrCodeRefused
	case code == fault.RelayUnavailable && message == relayapi.MessageBanned:
		return ErrBanned
	case code == fault.RelayUnavailable && message == relayapi.MessageRestored:
		return errRestored
	case code == fault.RelayUnavailable && message == messageFull:
		return ErrRelayFull
	}
	return nil
}
