package news

import (
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/feature/notify"
	"github.com/ace-toolkit/ace/internal/sys/lockname"
)

// Audience is who is told of news. Each has its own cursor, so a script or an agent does not
// use up the notice of a person.
type Audience string

// The audiences. The values name stored cursors, so none may change.
const (
	Person  Audience = "ace:person" // commands on a terminal
	Script  Audience = "ace:script" // other commands
	Screen  Audience = "ace:tui"
	Agent   Audience = "ace:agent"   // the results of MCP tools
	Waiter  Audience = "ace:waiter"  // ace wait news and hooks, whose cursors the user names
	Channel Audience = "ace:channel" // the notifications of one MCP server
	Desktop Audience = "ace:desktop" // ace listen --notify

	OwnerDesktop Audience = "ace:owner-desktop" // see [AnnounceToOwner]
	OwnerURL     Audience = "ace:owner-url"
)

// origin is where a new cursor starts.
type origin int

const (
	fromStart   origin = iota // all stored news
	fromLastDay               // what is still open, and the outcomes of the last day
	fromNow                   // only later news
	fromBacklog               // the unhandled messages and undecided requests, then later news
)

// stored reports whether the cursor outlives its process.
func (o origin) stored() bool { return o == fromStart || o == fromLastDay }

// rule says what an audience hears.
type rule struct {
	kinds  []store.NewsKind
	origin origin
	// open omits handled messages and decided requests.
	open bool
	// omit, if not nil, drops single rows.
	omit func(tx *store.Tx, n store.News, now int64) (bool, error)
	// foldsPosts reports each outcome of a post once, and not once for each member.
	foldsPosts bool
	// overdue, if not nil, returns expiries that the store has not recorded yet.
	overdue func(tx *store.Tx, now int64) ([]store.News, error)
	// lock, if not "", is held while a notice is shown, so that one process shows it.
	lock string
}

// rule is the table of which audience hears which kind of news.
func (a Audience) rule() rule {
	// These kinds ask something of an agent. A receipt does not, and a held message must wake nobody.
	waking := []store.NewsKind{
		store.NewsReceived, store.NewsApproved, store.NewsDenied, store.NewsRejected, store.NewsExpired, store.NewsAbandoned,
		store.NewsRequested, store.NewsAccepted, store.NewsDeclined, store.NewsUnanswered, store.NewsEnded, store.NewsLapsed,
	}
	owner := []store.NewsKind{store.NewsHeld, store.NewsDenied, notify.Kind}
	switch a {
	case Person, Script, Screen, Agent:
		return rule{kinds: []store.NewsKind{store.NewsExpired, store.NewsRejected, store.NewsLapsed}, overdue: overdueMessages}
	case Waiter:
		return rule{kinds: waking, origin: fromLastDay, open: true, omit: wakesNobody, foldsPosts: true, lock: lockname.News}
	case Channel:
		return rule{kinds: waking, origin: fromBacklog, open: true, omit: wakesNobody, foldsPosts: true}
	case Desktop: // without requests, so that strangers cannot interrupt the owner
		return rule{kinds: []store.NewsKind{store.NewsReceived, store.NewsExpired, store.NewsRejected}, origin: fromNow}
	case OwnerDesktop:
		return rule{kinds: append(owner, notify.DesktopKind), omit: isOverForOwner, overdue: overdueHolds, lock: lockname.NotifyDesktop}
	case OwnerURL:
		return rule{kinds: owner, omit: isOverForOwner, overdue: overdueHolds, lock: lockname.NotifyURL}
	}
	panic("unknown audience " + a)
}

// wakesNobody reports whether news is about a trashed or expired message, or one that its agent withdrew.
// The news that an approval is overdue wakes nobody once the message has been decided.
func wakesNobody(tx *store.Tx, n store.News, now int64) (bool, error) {
	if n.Kind == store.NewsReceived {
		m := agents.Mail{Peer: n.Peer, MessageID: n.MessageID}
		expired, err := agents.IsExpired(tx.ForFeature(), m, now)
		if err != nil || expired {
			return expired, err
		}
		return agents.IsTrashed(tx.ForFeature(), m)
	}
	if isOverdueHold(n) {
		// A watcher has no keys, so it cannot read the whole entry.
		var reason string
		_, err := tx.ForFeature().Row("SELECT reason FROM outbox WHERE message_id = ?", []any{n.MessageID}, &reason)
		if err != nil {
			return false, err
		}
		return reason != delivery.ReasonApprovalExpired, nil
	}
	return n.Kind == store.NewsDenied && n.Code == delivery.ReasonWithdrawn, nil
}
