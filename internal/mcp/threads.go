package mcp

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/view"
)

const (
	defaultThreadPage = 50
	// maxHistory is how many of a thread's newest messages a result lists.
	maxHistory = 50
)

func threadStates() []string {
	return []string{
		"idle", "accepted", "confirmed", // of trades and tasks
		"requested", "offered", "rejected", "invoiced", "paid", "delivered", // of trades
		"invited", "proposed", "declined", "cancelled", // of tasks
	}
}

func (c *call) threads(ctx context.Context) (result, error) {
	peer, err := c.filterPeer(ctx, "peer")
	if err != nil {
		return result{}, err
	}
	list, err := c.endpoint.Threads(ctx, peer)
	if err != nil {
		return result{}, err
	}
	id, state := c.args.text("threadId"), c.args.text("state")
	list = slices.DeleteFunc(list, func(t core.Thread) bool {
		return id != "" && t.ThreadID != id || state != "" && string(t.State) != state
	})
	slices.Reverse(list)
	var failed error
	items, cursor, err := page(c, list, defaultThreadPage, func(t core.Thread) object {
		described := describeThread(t)
		if id != "" && failed == nil {
			described["history"], failed = c.history(ctx, t)
		}
		return described
	})
	if err != nil {
		return result{}, err
	}
	return newResult(object{"threads": items, "cursor": cursor}, "threads[].threadId"), failed
}

func describeThread(t core.Thread) object {
	next := []object{}
	for _, m := range t.Next {
		next = append(next, object{"type": m.Type, "by": m.By, "to": m.To})
	}
	return object{
		"profile": t.Profile, "version": t.Version, "final": t.Final,
		"threadId": t.ThreadID, "peer": t.Peer, "name": view.OrNull(t.PeerName), "state": t.State, "role": t.Role, "myTurn": t.MyTurn(), "next": next,
		"pendingMessageId": view.OrNull(t.Pending), "awaitingApproval": len(t.Held), "entries": t.Entries, "updatedAt": t.UpdatedAt, "expired": t.Expired,
	}
}

func (c *call) history(ctx context.Context, t core.Thread) ([]object, error) {
	_, entries, err := c.endpoint.Thread(ctx, t.Peer, t.ThreadID)
	history := []object{}
	for _, e := range entries[max(0, len(entries)-maxHistory):] {
		history = append(history, object{"messageId": e.MessageID, "type": e.Type, "from": e.From, "sentAt": e.Timestamp})
	}
	return history, err
}
