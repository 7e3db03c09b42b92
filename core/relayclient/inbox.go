package relayclient

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/url"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

// Inbox returns up to limit entries after since, "-" being the start, in stream
// order (07#inbox). A short page is not the end: continue after the last entry
// until a page is empty. Codes: invalid_argument, not_registered,
// identity_unavailable, and those of 07#client-rules.
func (c *Client) Inbox(ctx context.Context, relay, since string, limit, now int64) ([]relayapi.Entry, error) {
	r, err := inboxRequest(since, limit)
	if err != nil {
		return nil, err
	}
	body, err := c.exchange(ctx, relay, r, now)
	if err != nil {
		return nil, err
	}
	return parseInbox(body, since, limit)
}

// CheckInbox returns the error of [Client.Inbox] for the first entry, without downloading
// a large one. It shows whether a relay accepts the identity's key and clock.
func (c *Client) CheckInbox(ctx context.Context, relay string, now int64) error {
	r, err := inboxRequest(relayapi.Dash, 1)
	if err != nil {
		return err
	}
	w := startWatch(ctx, c.timeout, 0)
	defer w.stop()
	res, err := c.send(w.ctx, relay, r, now)
	if err != nil {
		return w.explain(err)
	}
	const enough = 1 << 10
	var start bytes.Buffer
	err = readJSON(w, res, r.limit, func(body io.Reader) (int64, error) { return start.ReadFrom(io.LimitReader(body, enough)) })
	if err == nil && start.Len() < enough {
		_, err = parseInbox(start.Bytes(), relayapi.Dash, 1)
	}
	return err
}

func inboxRequest(since string, limit int64) (request, error) {
	query := url.Values{"since": {since}, "limit": {wire.Decimal(limit)}}
	_, _, err := relayapi.ParseInbox(query)
	if err != nil {
		return request{}, err
	}
	return request{
		method: http.MethodGet, path: "/v1/inbox?" + query.Encode(), limit: wire.MaxPageBytes,
		action: kel.ActionInbox, payload: relayapi.InboxPayload(since, limit),
	}, nil
}

func parseInbox(body []byte, since string, limit int64) ([]relayapi.Entry, error) {
	entries, err := relayapi.ParseInboxPage(body, since)
	if err == nil && int64(len(entries)) > limit {
		return nil, fault.New(fault.RelayProtocolError, "response has %d entries, more than %d", len(entries), limit)
	}
	return entries, err
}

// Ack deletes inbox entries up to and including the stream ID through
// (07#inbox). 06#receive-pipeline defines when an entry may be acknowledged.
func (c *Client) Ack(ctx context.Context, relay, through string, now int64) error {
	query := url.Values{"through": {through}}
	if _, err := relayapi.ParseAck(query); err != nil {
		return err
	}
	return c.command(ctx, relay, request{
		method: http.MethodPost, path: "/v1/inbox/ack?" + query.Encode(),
		action: kel.ActionInboxAck, payload: relayapi.AckPayload(through),
	}, now)
}
