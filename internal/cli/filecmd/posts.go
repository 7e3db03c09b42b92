package filecmd

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/room"
)

// foldPosts replaces the copies of each file that the user has posted with one entry. As in the
// outbox, it has the room as its peer, and the state of the copy that has come least far.
func foldPosts(ctx context.Context, s *app.Session, list []core.File) (folded []core.File, err error) {
	outgoing, shown := map[string]core.File{}, map[string]bool{}
	for _, f := range list {
		if f.Outgoing {
			outgoing[f.MessageID] = f
		}
	}
	for _, f := range list {
		if !f.Outgoing || f.RoomID == "" {
			folded = append(folded, f)
			continue
		}
		if shown[f.MessageID] {
			continue
		}
		post, err := s.Endpoint().OutboxEntry(ctx, f.MessageID)
		if err == nil {
			post, err = s.Rooms().Whole(ctx, post, s.Endpoint().OutboxEntry)
		}
		if err != nil {
			return nil, err
		}
		for _, c := range post.Copies {
			shown[c.MessageID] = true
		}
		if lead, ok := outgoing[room.Lead(post).MessageID]; ok {
			f = lead
		}
		f.MessageID, f.Peer, f.PeerName = post.MessageID, post.To, post.PeerName
		folded = append(folded, f)
	}
	return folded, nil
}
