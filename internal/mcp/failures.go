package mcp

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// maxFailures limits the failures in a result. moreFailures counts the rest.
const maxFailures = 5

var failureHints = map[store.NewsKind]string{
	store.NewsExpired:  "no receipt came in time; retry the message if it still matters",
	store.NewsRejected: "the recipient refused the message",
	store.NewsLapsed:   "the contact has been away too long and must reconnect; tell the owner if you need it",
}

const usedElsewhere = "This identity is also in use on another machine, so messages may be missing here. Tell the owner."

// addFailures adds to a result the failures and the absence that no earlier result has reported.
// It quotes nothing that a peer wrote.
func (c *call) addFailures(ctx context.Context, r result) {
	f := c.failures
	f.mu.Lock()
	defer f.mu.Unlock()
	absence, told := c.session.AbsenceNotice(ctx, "agent "+c.session.Agent(ctx).Name())
	elsewhere := c.session.OtherInstallation(ctx) != ""
	if elsewhere && !f.toldOfOther {
		absence = strings.TrimSpace(absence + " " + usedElsewhere)
	}
	if f.toldOfOther = elsewhere; absence != "" {
		ofRoom, _ := r.members["absence"].(string)
		r.members["absence"] = strings.TrimSpace(absence + " " + ofRoom)
		told()
	}
	if other := f.current; other != nil && (other.writing || other.call.Err() == nil) {
		return // a concurrent call reports them
	}
	notice, err := c.news.Cursor(news.Agent).For(c.session.Agent(ctx)).Peek(ctx)
	if err != nil {
		return
	}
	failures := c.news.Failures(ctx, notice)
	if len(failures) == 0 {
		_ = notice.Record(ctx) // a later call skips the same rows
		return
	}
	r.setFailures(failures)
	if list, err := encode(r.members["failures"]); err == nil {
		f.current = &carriedNotice{Update: notice, list: list, call: c.lifetime}
	}
}

func (r result) setFailures(failures []news.Failure) {
	var list []object
	for _, f := range failures[:min(len(failures), maxFailures)] {
		hint := failureHints[f.Kind]
		if f.Kind == store.NewsExpired && !f.Retryable {
			hint = "no receipt came in time; send it again as a new message if it still matters"
		}
		if f.Restored && !f.Retryable {
			hint = "the message is from a backup, and may have arrived; ask the recipient before you send it again"
		}
		if f.Kind == store.NewsRejected && f.Retryable {
			hint = "the recipient's machine had no key for the message; ace sends it again by itself, so do not send a new one"
		}
		if f.Unchecked {
			hint += "; the relay has not been asked since it expired, so a receipt may still be waiting there"
		}
		list = append(list, object{"event": string(f.Kind), "aceId": f.Peer, "messageId": view.OrNull(f.MessageID), "hint": hint})
		if f.Room != "" {
			list[len(list)-1]["room"] = f.Room
		}
	}
	r.members["failures"] = list
	if more := len(failures) - len(list); more > 0 {
		r.members["moreFailures"] = more
	}
}
