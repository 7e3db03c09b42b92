package mcp

import (
	"context"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/view"
)

// maxFailures limits the failures in a result. moreFailures counts the rest.
const maxFailures = 5

var failureHints = map[store.NewsKind]string{
	store.NewsExpired:  "no receipt came in time; retry the message if it still matters",
	store.NewsRejected: "the recipient refused the message",
	store.NewsLapsed:   "the contact has been away too long and must reconnect; tell the owner if you need it",
}

// addFailures adds to a result the failures that no earlier result has reported. It quotes
// nothing that a peer wrote.
func (c *call) addFailures(ctx context.Context, r result) {
	c.news.ShowFailures(ctx, news.Agent, func(failures []news.Failure) bool {
		r.setFailures(failures)
		return ctx.Err() == nil // the result of a cancelled call is dropped
	})
}

func (r result) setFailures(failures []news.Failure) {
	var list []object
	for _, f := range failures[:min(len(failures), maxFailures)] {
		hint := failureHints[f.Kind]
		if f.Kind == store.NewsExpired && !f.Retryable {
			hint = "no receipt came in time; send it again as a new message if it still matters"
		}
		if f.Unchecked {
			hint += "; the relay has not been asked since it expired, so a receipt may still be waiting there"
		}
		list = append(list, object{"event": string(f.Kind), "aceId": f.Peer, "messageId": view.OrNull(f.MessageID), "hint": hint})
	}
	r.members["failures"] = list
	if more := len(failures) - len(list); more > 0 {
		r.members["moreFailures"] = more
	}
}
