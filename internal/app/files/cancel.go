package files

import (
	"cmp"
	"context"
	"slices"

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
func (a Access) Describe() string { return a.DescribeFor("the recipient") }

// DescribeFor is [Access.Describe] with the name of the recipient.
func (a Access) DescribeFor(name string) string {
	return map[Access]string{
		NoAccess:     name + " cannot get the file",
		IfDownloaded: name + " can no longer get the file, unless it has already downloaded it",
		HasAccess:    name + " can still get the file, because all of it has reached a relay",
	}[a]
}

// Cancelled is a file after its transfer was stopped.
type Cancelled struct {
	core.File
	// Access is "" for an incoming file. For a post, it is the widest that any member has.
	Access Access
	Copies []Cancelled // of a post, one for each member
}

// Cancel stops a transfer in either direction. If f is a post or one of its copies, it stops
// the transfers to all members.
func (s *Service) Cancel(ctx context.Context, f core.File) (Cancelled, error) {
	f, err := s.reload(ctx, f)
	if err != nil {
		return Cancelled{File: f}, err
	}
	f, copies, err := s.whole(ctx, f)
	switch {
	case err != nil:
	case len(copies) > 0:
		return s.cancelPost(ctx, f, copies)
	default:
		err = s.Endpoint().CancelFile(ctx, f.Peer, f.MessageID)
	}
	if err != nil {
		return Cancelled{File: f}, err
	}
	return s.afterCancel(context.WithoutCancel(ctx), f)
}

// cancelPost abandons all copies before it uses the network. The first release then deletes
// their upload, and an unresponsive relay cannot keep a copy alive.
func (s *Service) cancelPost(ctx context.Context, post core.File, copies []core.File) (result Cancelled, err error) {
	local := context.WithoutCancel(ctx)
	var stopped []core.Outgoing
	for _, c := range copies {
		if c.State == core.StateDelivered {
			continue
		}
		out, err := s.Endpoint().Abandon(local, c.MessageID)
		if err != nil {
			return Cancelled{File: post}, err
		}
		stopped = append(stopped, out)
	}
	err = s.Endpoint().SideBySide(ctx, stopped, func(ctx context.Context, out core.Outgoing) error {
		return s.Endpoint().CancelFile(ctx, out.To, out.MessageID)
	})
	if err != nil && ctx.Err() == nil { // after a timeout, the release and the notices stay due
		return Cancelled{File: post}, err
	}
	result.File, _, err = s.whole(local, post)
	order := []Access{NoAccess, IfDownloaded, HasAccess}
	for _, before := range copies {
		c, failed := s.afterCancel(local, before)
		result.Copies, err = append(result.Copies, c), cmp.Or(err, failed)
		if slices.Index(order, c.Access) > slices.Index(order, result.Access) {
			result.Access = c.Access
		}
	}
	return result, err
}

// afterCancel returns what has become of a file with one peer, given its state before.
func (s *Service) afterCancel(ctx context.Context, before core.File) (Cancelled, error) {
	after, err := s.reload(ctx, before)
	if err != nil || !before.Outgoing {
		return Cancelled{File: after}, err
	}
	entry, err := s.Endpoint().OutboxEntry(ctx, before.MessageID)
	c := Cancelled{File: after, Access: HasAccess}
	switch {
	case after.State == core.StateDelivered:
	case after.State == core.StateRejected:
		c.Access = NoAccess
	case after.AtRelay: // another recipient may need the upload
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
