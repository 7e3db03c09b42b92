package files

import (
	"context"

	"github.com/ace-toolkit/ace/core"
)

// Access says whether the recipient of a cancelled file can still get it.
type Access string

// The values of Access. They appear in JSON.
const (
	NoAccess     Access = "no"
	IfDownloaded Access = "if_downloaded" // the relay has deleted the upload
	HasAccess    Access = "yes"           // all of the content is at a relay, or has arrived
)

// Describe returns a sentence for the sender, or "" for an incoming file.
func (a Access) Describe() string {
	return map[Access]string{
		NoAccess:     "the recipient cannot get the file",
		IfDownloaded: "the recipient can no longer get the file, unless it has already downloaded it",
		HasAccess:    "the recipient can still get the file, because all of it has reached a relay",
	}[a]
}

// Cancelled is a file after its transfer was stopped.
type Cancelled struct {
	core.File
	Access Access // "" for an incoming file
}

// Cancel stops a transfer in either direction.
func (s *Service) Cancel(ctx context.Context, f core.File) (Cancelled, error) {
	before, err := s.reload(ctx, f)
	if err == nil {
		err = s.Endpoint().CancelFile(ctx, f.Peer, f.MessageID)
	}
	if err != nil {
		return Cancelled{File: f}, err
	}
	ctx = context.WithoutCancel(ctx)
	after, err := s.reload(ctx, f)
	if err != nil || !f.Outgoing {
		return Cancelled{File: after}, err
	}
	entry, err := s.Endpoint().OutboxEntry(ctx, f.MessageID)
	c := Cancelled{after, HasAccess}
	switch {
	case after.State == core.StateDelivered, after.AtRelay: // another recipient may need the upload
	case after.State == core.StateRejected:
		c.Access = NoAccess
	case after.Offered:
		c.Access = IfDownloaded
	case before.Unsent, entry.Attempts == 0:
		c.Access = NoAccess
	}
	return c, err
}

// reload returns the current state of a file, or f if it was deleted.
func (s *Service) reload(ctx context.Context, f core.File) (core.File, error) {
	list, err := s.List(ctx, f.MessageID)
	for _, now := range list {
		if now.Peer == f.Peer && now.Outgoing == f.Outgoing {
			f = now
		}
	}
	return f, err
}
