package delivery

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// listedInbox serves the entries after a stream ID, and records the requests.
type listedInbox struct {
	Net
	ids, asked []string
	hangsAt    string
}

func (n *listedInbox) Inbox(ctx context.Context, since string, _ int64) (entries []Entry, err error) {
	if n.asked = append(n.asked, since); since == n.hangsAt {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for _, id := range n.ids[slices.Index(n.ids, since)+1:] {
		entries = append(entries, Entry{StreamID: id})
	}
	return entries, nil
}

func TestPrefetchNeverSkipsAnEntry(t *testing.T) {
	for _, c := range []struct {
		name, prefetch, hangsAt, since string
		want, asked                    []string
	}{
		{"the next page", "1", "", "1", []string{"2"}, []string{"1"}},
		{"the reader stopped earlier", "1", "", InboxStart, []string{"1", "2", "3"}, []string{"1", InboxStart}},
		{"an unwanted request hangs", "2", "2", "1", []string{"2", "3"}, []string{"2", "1"}},
		{"an entry arrives after an empty page", "2", "", "2", []string{"3"}, []string{"2", "2"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				net := &listedInbox{ids: []string{"1", "2"}, hangsAt: c.hangsAt}
				pages := &pager{net: net}
				pages.prefetch(t.Context(), c.prefetch, 0)
				synctest.Wait()
				net.ids = append(net.ids, "3")
				entries, err := pages.fetch(t.Context(), c.since, 0)
				var got []string
				for _, e := range entries {
					got = append(got, e.StreamID)
				}
				if err != nil || !slices.Equal(got, c.want) || !slices.Equal(net.asked, c.asked) {
					t.Errorf("got %q, %v after requests %q; want %q after %q", got, err, net.asked, c.want, c.asked)
				}
			})
		})
	}
}
