// Package peers turns what a user types into a peer, and makes contacts: by a request, an
// invitation or a pairing link. It also decides the requests of others.
//
// Start with [Of] and [Service.Resolve].
package peers

import (
	"context"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/custodian"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/advice"
	"github.com/ace-toolkit/ace/keystore"
)

// session is the part of [app.Session] that this package may use.
type session interface {
	ACEID() string
	Await(ctx context.Context, check func(context.Context) (bool, error)) error
	CheckLinkAddress(ctx context.Context, link pairing.Link) error
	Command(args string) string
	Endpoint() *core.Endpoint
	Fetch(ctx context.Context, most int, on func(core.Event)) (core.PullReport, error)
	Identity() *app.Identity
	Keys() *keystore.Unlocked
	LeaveToOwner(action app.OwnerAction) error
	Mailbox() *mailbox.Mailbox
	Neighbours(ctx context.Context) []string
	NoteTypedName(aceID, typed string)
	Now() int64
	Reader() advice.Reader
	Relay() string
	Relays() []string
	ReleaseBody(ctx context.Context, body wire.Value) error
	ReloadSettings(ctx context.Context) error
	Rooms() room.Rooms
	Rules() policy.Policy
	TrustLinkRelay(ctx context.Context, link pairing.Link) bool
	WarnOfPolicy(ctx context.Context)
}

// Service works on the peers of a session. It is safe for concurrent use.
type Service struct {
	session
	app     *app.App
	custody custodian.Custody
}

// Of returns the service for s. It is cheap, because all its state is in the store.
func Of(s *app.Session) *Service { return &Service{s, s.App(), custodian.Of(s)} }
