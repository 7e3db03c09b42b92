// Package send queues an identity's messages under the owner's policy, makes their first
// attempts and waits for their outcome. It also decides held messages, retries failed ones,
// and ties a commerce message to the terms that it answers.
//
// Start with [New] and [Sender.Send]. Every message takes the path of a group: see group.go.
package send

import (
	"context"
	"sync/atomic"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/base/combine"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// session is the part of [app.Session] that this package may use.
type session interface {
	Agent(ctx context.Context) *agents.Agent
	Agents() *agents.Registry
	Changes(ctx context.Context) <-chan struct{}
	Endpoint() *core.Endpoint
	ExplainPolicy(ctx context.Context, err error) error
	FetchPermit(ctx context.Context, peer string) bool
	SendWoken(ctx context.Context)
	FollowConfig(ctx context.Context)
	Hold() (release func())
	Identity() *app.Identity
	IsAutomatic() bool
	LeaveToOwner(action app.OwnerAction) error
	Mailbox() *mailbox.Mailbox
	Neighbours(ctx context.Context) []string
	NewWaiter(ctx context.Context) *app.Waiter
	Now() int64
	Reader() advice.Reader
	RefreshKeys(ctx context.Context) error
	ReleaseBody(ctx context.Context, body wire.Value) error
	Rooms() room.Rooms
	Rules() policy.Policy
	Sender() (policy.Sender, error)
	SetOutcome(messageID string)
	UpkeepAroundSend(ctx context.Context) (finish func())
	UpkeepOrRetry(ctx context.Context)
}

// Sender sends the messages of a session. It is safe for concurrent use.
type Sender struct {
	session
	app            *app.App
	peers          *peers.Service
	files          *files.Service
	enqueues       combine.Calls[[]*groupItem, struct{}]
	rostersFetched atomic.Int64 // when fetchRosters last ran
}

// New returns a sender for s. Concurrent calls of one sender share commits, so a server
// keeps one for all its callers.
func New(s *app.Session) *Sender {
	return &Sender{session: s, app: s.App(), peers: peers.Of(s), files: files.Of(s)}
}
