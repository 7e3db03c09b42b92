package web

import (
	"net/http"
	"strconv"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
)

// A message that arrives in an open page may be off screen. An update therefore marks nothing as
// seen, and the script reports each message to seenPath once it is in view.
const (
	seenPath     = "/seen"
	updateHeader = "Ace-Update"
)

// isUpdate reports whether the script fetches a page that is already open.
func (r *request) isUpdate() bool { return r.Header.Get(updateHeader) != "" }

// keyedMessage is [keyed] for a message. In an update, an unseen message has its position.
func (r *request) keyedMessage(e entry) fragment {
	content := r.message(e.message)
	if !e.message.Unseen || !r.isUpdate() {
		return keyed(e.cursor, content)
	}
	return build(`<div data-key="{}" data-version="{}" data-unseen="{}">{}</div>`, e.cursor, version(content), e.message.Position, content)
}

func (r *request) markSeen() error {
	var selection mailbox.Selection
	for _, value := range r.PostForm["position"] {
		position, err := strconv.ParseUint(value, 10, 62)
		if err != nil {
			return apperr.Usagef("%.40q is not the position of a message; reload the page", value)
		}
		selection.Messages = append(selection.Messages, mailbox.Position(position))
	}

	if _, err := r.s.Mailbox().MarkSeen(r.Context(), selection); err != nil {
		return err
	}
	r.w.WriteHeader(http.StatusNoContent)
	return nil
}
