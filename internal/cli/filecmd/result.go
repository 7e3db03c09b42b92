package filecmd

import (
	"fmt"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// fileResult is one file.
type fileResult struct {
	MessageID string  `json:"message_id"`
	Direction string  `json:"direction"` // in or out
	Peer      string  `json:"peer"`
	PeerName  *string `json:"peer_name"`
	view.RoomFields
	// State is that of the message, or receiving or refused.
	State     string  `json:"state"`
	Code      *string `json:"code"` // why it was rejected or refused
	Size      int64   `json:"size"`
	Done      int64   `json:"done"`   // bytes confirmed or received
	SHA256    *string `json:"sha256"` // verified once the state is received or delivered
	StartedAt int64   `json:"started_at"`
	Stored    bool    `json:"stored"` // its content is on this machine
	// WaitsFor is sender or recipient: who must run ace for an unfinished transfer to continue.
	WaitsFor *string `json:"waits_for"`
	// Untrusted is what the sender wrote. Its members are null until that has arrived.
	Untrusted fileTexts `json:"untrusted"`
}

type fileTexts struct {
	Name      *string `json:"name"`
	MediaType *string `json:"media_type"`
	Caption   *string `json:"caption"`
}

// newFileResult omits a sender's texts for an agent until the policy has admitted the file, which
// happens when all of it has arrived.
func newFileResult(f core.File, forAgent bool) fileResult {
	r := fileResult{
		MessageID: f.MessageID, Direction: "in", Peer: f.Peer, PeerName: view.OrNull(f.PeerName), State: f.State, Code: view.OrNull(f.Code),
		Size: f.Size, Done: f.Done, SHA256: view.OrNull(f.SHA256), StartedAt: f.StartedAt, Stored: f.Stored, RoomFields: view.RoomFields{Room: f.Room, RoomID: f.RoomID, PostID: f.PostID},
		WaitsFor:  view.OrNull(f.WaitsFor),
		Untrusted: fileTexts{view.OrNull(f.Name), view.OrNull(f.MediaType), view.OrNull(f.Caption)},
	}
	if f.Outgoing {
		r.Direction = "out"
	} else if forAgent && f.State != core.StateReceived {
		r.Untrusted = fileTexts{}
	}
	return r
}

// progress returns the state, with the share that has arrived or the reason of a failure.
func (r fileResult) progress(p *view.Page) string {
	switch {
	case r.Code != nil:
		return r.State + ": " + p.Label(termtext.Line(*r.Code), view.Cause(*r.Code))
	case r.State == core.StateReceived && !r.Stored:
		return r.State + ", content missing"
	case r.Size > 0 && r.WaitsFor != nil:
		return fmt.Sprintf("%s, %d%% confirmed, waits for the %s", r.State, 100*r.Done/r.Size, *r.WaitsFor)
	}
	return r.State
}

func (r fileResult) Render(p *view.Page) {
	p.Row("file", r.MessageID)
	if r.PostID != "" && p.TTY {
		p.Row("post", r.PostID)
	}
	peer := r.In(p.PeerFull(r.Peer, r.PeerName))
	if _, whole := room.ParseAddress(r.Peer); whole {
		peer = termtext.Line(r.Room)
	}
	p.Row(map[string]string{"in": "from", "out": "to"}[r.Direction], peer)
	p.Row("name", quoted(p, r.Untrusted.Name))
	p.Row("size", fmt.Sprintf("%s (%s)", view.Size(r.Size), view.Count(r.Size, "byte")))
	p.Row("state", r.progress(p))
	p.Row("started", p.Time(r.StartedAt))
	p.Row("sha256", view.OrDash(r.SHA256))
	p.Row("media type", quoted(p, r.Untrusted.MediaType))
	p.Row("caption", quoted(p, r.Untrusted.Caption))
}

// cancelResult is a file after ace file cancel.
type cancelResult struct {
	fileResult
	// RecipientCanGet is no, if_downloaded or yes. It is null for an incoming file. For a post,
	// it is the widest value of any member.
	RecipientCanGet *string         `json:"recipient_can_get"`
	Members         []cancelledCopy `json:"members,omitempty"` // of a post
}

// cancelledCopy is one member's copy of a cancelled post.
type cancelledCopy struct {
	Peer            string  `json:"peer"`
	PeerName        *string `json:"peer_name"`
	State           string  `json:"state"`
	RecipientCanGet string  `json:"recipient_can_get"`
}

func newCancelResult(c files.Cancelled, forAgent bool) cancelResult {
	r := cancelResult{fileResult: newFileResult(c.File, forAgent), RecipientCanGet: view.OrNull(string(c.Access))}
	for _, member := range c.Copies {
		r.Members = append(r.Members, cancelledCopy{member.Peer, view.OrNull(member.PeerName), member.State, string(member.Access)})
	}
	return r
}

func (r cancelResult) Render(p *view.Page) {
	r.fileResult.Render(p)
	for _, member := range r.Members {
		if name := p.Peer(member.Peer, member.PeerName); member.State == core.StateDelivered {
			p.Row("result", name+" already has the file")
		} else {
			p.Row("result", files.Access(member.RecipientCanGet).DescribeFor(name))
		}
	}
	if r.RecipientCanGet != nil && len(r.Members) == 0 {
		p.Row("result", files.Access(*r.RecipientCanGet).Describe())
	}
}

func quoted(p *view.Page, text *string) string {
	if text == nil {
		return "-"
	}
	return p.Quote(*text)
}

type fileList []fileResult

func (list fileList) Render(p *view.Page) {
	p.Head("FILE", "", "PEER", "STATE", "SIZE", "NAME")
	for _, r := range list {
		id, peer, name := p.PostOrMessageID(r.PostID, r.MessageID), r.In(p.Peer(r.Peer, r.PeerName)), quoted(p, r.Untrusted.Name)
		if _, whole := room.ParseAddress(r.Peer); whole {
			peer = termtext.Line(r.Room)
		}
		if p.TTY {
			p.Row(id, r.Direction, peer, r.progress(p), view.Size(r.Size), name)
			continue
		}
		p.Row(id, r.Direction, peer, r.State, p.Number(r.Size), p.Number(r.Done), termtext.Line(view.OrDash(r.Code)), name)
	}
}
