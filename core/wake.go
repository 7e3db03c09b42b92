package core

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// SetWake asks the home relay to notify a push gateway when packets are waiting,
// so that a stopped endpoint can be woken (07#wake-hints). Delivery does not
// depend on it. token is issued by the gateway and has 22 to 512 letters,
// digits, "_" or "-".
//
// The setting replaces any earlier one. It lasts until the identity is
// unregistered or has not fetched for seven days.
//
// Codes: invalid_argument; relay_rejected with the remote code not_found if the
// relay does not support wake hints; and the relay codes (07#client-rules).
func (e *Endpoint) SetWake(ctx context.Context, gateway, token string) error {
	wake, err := relayapi.NewWake(gateway, token, e.urls)
	if err != nil {
		return err
	}
	return e.atHome(ctx, func(now int64) error {
		return e.presence.OnceRegistered(ctx, e.config.Relay, now, func() error { return e.client.SetWake(ctx, e.config.Relay, wake, now) })
	})
}

// ClearWake removes the registration that SetWake made, if there is one. Codes
// as for SetWake.
func (e *Endpoint) ClearWake(ctx context.Context) error {
	return e.atHome(ctx, func(now int64) error {
		err := e.client.DeleteWake(ctx, e.config.Relay, now)
		if errors.Is(err, fault.NotRegistered) {
			return nil // an unregistered identity has no wake setting
		}
		return err
	})
}

// atHome runs a request to the home relay.
func (e *Endpoint) atHome(ctx context.Context, f func(now int64) error) error {
	if e.config.Relay == "" {
		return fault.New(fault.InvalidArgument, "the identity has no relay")
	}
	now, err := e.now()
	if err != nil {
		return err
	}
	return f(now)
}
