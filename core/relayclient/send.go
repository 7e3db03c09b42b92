package relayclient

import (
	"context"
	"net/http"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

// Post submits a packet with the recipient's permit, which may be nil. Both are
// canonical JSON (07#send). Success means that the relay queued the packet, not
// that it was delivered.
//
// Codes: invalid_argument, not_permitted, and those of 07#client-rules.
func (c *Client) Post(ctx context.Context, relay string, packet, permit []byte) error {
	body := relayapi.SendBody(packet, permit)
	if len(body) > wire.MaxSendBodyBytes {
		return fault.New(fault.InvalidArgument, "packet and permit have %d bytes, more than %d", len(body), wire.MaxSendBodyBytes)
	}
	response, err := c.exchange(ctx, relay, request{method: http.MethodPost, path: "/v1/send", body: body, limit: maxShortBody}, 0)
	if err != nil {
		return err
	}
	limit, err := relayapi.ParseOKBatch(response)
	if err == nil {
		c.batches.announce(relay, limit)
		c.rooms.note(packet, relayapi.ParseRoom(response))
	}
	return err
}
