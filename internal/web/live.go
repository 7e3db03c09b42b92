package web

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/ace-toolkit/ace/core/suite"
)

// The script asks for changesPath, which responds after a change, and then fetches its page again.
// An event stream would not pass the proxies that buffer responses.
const (
	changesPath = "/changes"
	// maxChangeWait is below the 25 seconds after which the script reports a lost connection.
	maxChangeWait = 20 * time.Second
	// sessionCheckInterval is how soon an open page notices a revocation or ace lock.
	sessionCheckInterval = 2 * time.Second
)

// revision identifies the state of the store.
func (r *request) revision() string {
	defer r.s.Hold()()
	n, _ := r.s.Endpoint().Store().Revision(r.Context()) // the page reports a failing store
	return fmt.Sprint(n)
}

// awaitChange responds once the page that has the revision in the query may be out of date.
func (r *request) awaitChange() error {
	ctx, cancel := context.WithTimeout(r.Context(), maxChangeWait)
	defer context.AfterFunc(r.open.ctx, cancel)()
	changes, check := r.s.Changes(ctx), time.NewTicker(sessionCheckInterval)
	defer check.Stop()
	for waiting := r.revision() == r.Form.Get("since"); waiting; {
		select {
		case <-changes: // closed when ctx ends
			waiting = false
		case <-check.C:
			_, err := r.authenticate()
			waiting = err == nil && !r.server.IsLocked()
		}
	}
	cancel()
	for range changes { // the watcher must not outlive the session
	}
	r.w.WriteHeader(http.StatusNoContent)
	return nil
}

// version tells the script whether a part of a page has changed.
func version(content fragment) string { return suite.Hex256(content.html)[:16] }

// live marks a part of a page that the script keeps up to date.
func live(id string, content fragment) fragment {
	return build(`<div id="{}" data-live data-version="{}">{}</div>`, id, version(content), content)
}

// keyed marks an item of a live part. The script leaves an item alone until its content changes.
func keyed(key string, content fragment) fragment {
	if content.isEmpty() {
		return content
	}
	return build(`<div data-key="{}" data-version="{}">{}</div>`, key, version(content), content)
}

// draftKey names a draft in the browser's storage, which the identities at one address share.
func (r *request) draftKey(subject ...string) string {
	return digest(append(subject, r.s.ACEID())...)
}

// formID returns the field that identifies a form. The script replaces its value with the ID of
// the draft, and deletes that draft when the next page's address has the ID.
func formID() fragment {
	return build(`<input type="hidden" name="form" value="{}">`, suite.NewMessageID())
}
