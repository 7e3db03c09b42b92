package sim

import (
	"bytes"
	"fmt"
	"io"
	"net/http"

	"github.com/ace-toolkit/ace/core/relayapi"
)

// checkBatch checks each entry of a batch as a single send.
func (h *host) checkBatch(c *call) {
	bodies, err := relayapi.SplitBatch(c.body)
	if err != nil {
		h.w.violate("a batch can be read", "07#send", "%s: %v", h.name, err)
	}
	h.w.count("batch")
	single := *c.url
	single.Path = "/v1/send"
	for _, body := range bodies {
		entry := &call{from: h, to: c.to, method: c.method, url: &single, body: body, before: c.entries}
		h.checkSend(entry)
		c.entries = append(c.entries, entry)
	}
}

// setPosting records whether the attempts of a call are in flight.
func (h *host) setPosting(c *call, inFlight bool) {
	for _, entry := range c.entries {
		h.setPosting(entry, inFlight)
	}
	if c.message != "" && inFlight {
		h.posting[c.message] = true
	} else {
		delete(h.posting, c.message)
	}
}

// answeredBatch records each decided entry like the response to a single send.
func (h *host) answeredBatch(c *call, res *http.Response, body []byte) {
	results, _ := relayapi.ParseBatchResponse(body, len(c.entries))
	for i, entry := range c.entries {
		switch {
		case res != nil && res.StatusCode == http.StatusTooManyRequests:
			h.answered(entry, res, nil)
		case results == nil || results[i].Status == 0:
			h.answered(entry, nil, errNetwork)
		default:
			h.answered(entry, &http.Response{
				StatusCode: results[i].Status, Header: http.Header{"Retry-After": {fmt.Sprint(results[i].RetryAfter)}},
				Body: io.NopCloser(bytes.NewReader(relayapi.BatchResponse(results[i : i+1]))),
			}, nil)
		}
	}
}
