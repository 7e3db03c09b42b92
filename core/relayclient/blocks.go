package relayclient

import (
	"context"
	"net/http"

	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// Block blocks or unblocks a peer at relay. The revision must be greater than
// the previous one for that peer (07#blocks).
func (c *Client) Block(ctx context.Context, relay string, b relayapi.Block, now int64) error {
	return c.command(ctx, relay, request{
		method: http.MethodPost, path: "/v1/blocks", body: b.Body(),
		action: kel.ActionBlock, payload: relayapi.BlockPayload(b.Peer, b.Blocked, b.Revision),
	}, now)
}

// SetWake sets the gateway that relay notifies when packets are waiting,
// replacing any earlier one. If the relay does not support wake hints, the error
// is relay_rejected with the remote code not_found (07#wake-hints).
func (c *Client) SetWake(ctx context.Context, relay string, w relayapi.Wake, now int64) error {
	return c.command(ctx, relay, request{
		method: http.MethodPut, path: "/v1/wake", body: w.Body(),
		action: kel.ActionWake, payload: relayapi.WakePayload(w.Gateway, w.Token),
	}, now)
}

// DeleteWake removes the wake registration (07#wake-hints).
func (c *Client) DeleteWake(ctx context.Context, relay string, now int64) error {
	return c.command(ctx, relay, request{
		method: http.MethodDelete, path: "/v1/wake",
		action: kel.ActionWake, payload: relayapi.WakeDeletePayload(),
	}, now)
}
