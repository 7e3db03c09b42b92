package messagecmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewThreadCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "thread", Short: "Show how far your trades are"},
		newThreadListCmd(a), newThreadShowCmd(a))
}

func newThreadListCmd(a *command.Invocation) *cobra.Command {
	var failEmpty bool
	c := &cobra.Command{
		Use:               "list [PEER] [--fail-empty]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "List the threads of the commerce profile",
		Long: `List the threads of the commerce profile, the one that changed last at the end. One
that your rfq opens is idle until its receipt comes. A thread that ended is kept
for 30 days. An rfq or an offer that has expired is shown as that: it can still be
answered, but whoever made it need not stand by it.`,
	}
	c.Flags().BoolVar(&failEmpty, "fail-empty", false, "exit with 3 when there is none")
	return a.Leaf(c, 0, 1, []any{threadList{}}, func(ctx context.Context, args []string) error {
		return runThreadList(ctx, a, args, failEmpty)
	})
}

func newThreadShowCmd(a *command.Invocation) *cobra.Command {
	var peer string
	c := &cobra.Command{
		Use:               "show THREAD [--with PEER]",
		ValidArgsFunction: a.Complete(1, command.ThreadValues),
		Short:             "Show a thread: its state, what comes next, its history",
		Example: `  ace thread show 3f1c2a90-5b6d-4c1e-8f2a-0d9e7b6a5c43
  ace thread show order-7 --with bob --jq '.next[] | select(.by == "seller").type'`,
	}
	c.Flags().StringVar(&peer, "with", "", "`PEER` of the thread, where several have one of that name")
	a.CompleteOption(c, "with", command.PeerValues)
	return a.Leaf(c, 1, 1, []any{threadDetail{}}, func(ctx context.Context, args []string) error {
		return runThreadShow(ctx, a, args[0], peer)
	})
}

// threadResult is one thread. Next lists the messages that its state takes; it is
// my turn when one of them is mine and none of mine is under way.
type threadResult struct {
	Peer      string       `json:"peer"`
	PeerName  *string      `json:"peer_name"`
	State     string       `json:"state"`
	Role      string       `json:"role"`
	MyTurn    bool         `json:"my_turn"`
	Next      []threadNext `json:"next"`
	Pending   *string      `json:"pending_message_id"`
	Entries   int          `json:"entries"`
	UpdatedAt int64        `json:"updated_at"`
	// Held are the messages on the thread that wait for your approval.
	Held []string `json:"held_message_ids"`
	// Enabled is whether the commerce profile is: else nothing comes next.
	Enabled bool `json:"profile_enabled"`
	// ExpiresAt is when the rfq or the offer that waits for its answer ends, null
	// where it states nothing; Expired, that it has.
	ExpiresAt *int64 `json:"expires_at"`
	Expired   bool   `json:"expired"`
	// Untrusted has the name of the thread, as whoever opened it chose it.
	Untrusted threadUntrusted `json:"untrusted"`
}

type threadUntrusted struct {
	ThreadID string `json:"thread_id"`
}

// threadNext is a message that a thread takes, by whom, and where it leads.
type threadNext struct {
	Type string `json:"type"`
	By   string `json:"by"`
	To   string `json:"to"`
}

func newThreadResult(t core.Thread) threadResult {
	r := threadResult{
		Untrusted: threadUntrusted{t.ThreadID}, Peer: t.Peer, PeerName: view.OrNull(t.PeerName), State: string(t.State), Role: string(t.Role),
		MyTurn: t.MyTurn(), Next: []threadNext{}, Pending: view.OrNull(t.Pending), Entries: t.Entries, UpdatedAt: t.UpdatedAt,
		Held: append([]string{}, t.Held...), Enabled: t.Enabled, ExpiresAt: view.TimeOrNull(t.ExpiresAt), Expired: t.Expired,
	}
	if t.Expired {
		r.ExpiresAt = &t.ExpiresAt // 0 is a time too
	}
	for _, m := range t.Next {
		r.Next = append(r.Next, threadNext{Type: m.Type, By: string(m.By), To: string(m.To)})
	}
	return r
}

// names returns the short names of the messages that come from a role.
func (r threadResult) names(of string) string {
	var names []string
	for _, n := range r.Next {
		if n.By == of {
			names = append(names, config.ShortType(n.Type))
		}
	}
	return strings.Join(names, ", ")
}

func (r threadResult) otherRole() string {
	if r.Role == string(commerce.Buyer) {
		return string(commerce.Seller)
	}
	return string(commerce.Buyer)
}

// turn says in words whose turn it is, what waits for your approval, and that what
// is to be answered has expired.
func (r threadResult) turn(p *view.Page) string {
	turn := r.moves(p)
	for _, id := range r.Held {
		turn += "; waits for your approval: ace outbox approve " + p.MessageID(id)
	}
	if r.Expired {
		turn += fmt.Sprintf("; the %s expired %s", app.Expiring(commerce.State(r.State)), p.At(*r.ExpiresAt))
	}
	return turn
}

// moves says whose turn it is.
func (r threadResult) moves(p *view.Page) string {
	mine, theirs := r.names(r.Role), r.names(r.otherRole())
	switch {
	case r.Pending != nil:
		return "waits for the receipt of " + p.MessageID(*r.Pending)
	case !r.Enabled && !commerce.State(r.State).Final():
		return "nothing: the profile " + profile.CommerceID + " is not enabled: ace profile install commerce"
	case mine == "" && theirs == "":
		return "over"
	case theirs == "":
		return "you: " + mine
	case mine == "":
		return "they: " + theirs
	}
	return fmt.Sprintf("you: %s; they: %s", mine, theirs)
}

type threadList []threadResult

func (r threadList) Render(p *view.Page) {
	p.Head("THREAD", "WITH", "YOU", "STATE", "NEXT", "CHANGED")
	for _, t := range r {
		p.Row(termtext.Line(t.Untrusted.ThreadID), p.Peer(t.Peer, t.PeerName), t.Role, t.State, t.turn(p), p.Time(t.UpdatedAt))
	}
}

func runThreadList(ctx context.Context, a *command.Invocation, args []string, failEmpty bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	var peer string
	if len(args) > 0 {
		if peer, err = s.Resolve(ctx, args[0]); err != nil {
			return err
		}
	}
	threads, err := s.Endpoint().Threads(ctx, peer)
	if err != nil {
		return err
	}
	answer := threadList{}
	for _, t := range threads {
		answer = append(answer, newThreadResult(t))
	}
	return a.PrintList(answer, len(answer), failEmpty)
}

// threadDetail is a thread with its history, oldest message first.
type threadDetail struct {
	threadResult
	History []threadEntry `json:"history"`
}

// threadEntry is an accepted message of a thread. Its time is the one that it is
// signed with or, for your own, the one that it was queued at.
type threadEntry struct {
	Type      string `json:"type"`
	MessageID string `json:"message_id"`
	From      string `json:"from"`
	By        string `json:"by"`
	SentAt    int64  `json:"sent_at"`
}

func (r threadDetail) Render(p *view.Page) {
	p.Row("thread", termtext.Line(r.Untrusted.ThreadID))
	p.Row("with", p.PeerFull(r.Peer, r.PeerName))
	p.Row("you", r.Role)
	p.Row("state", r.State)
	p.Row("next", r.turn(p))
	for _, e := range r.History {
		p.Row(e.By, config.ShortType(e.Type), p.MessageID(e.MessageID), p.Time(e.SentAt))
	}
}

func runThreadShow(ctx context.Context, a *command.Invocation, threadID, peer string) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if peer, err = threadPeer(ctx, s, threadID, peer); err != nil {
		return err
	}
	t, history, err := s.Endpoint().Thread(ctx, peer, threadID)
	if err != nil {
		return err
	}
	answer := threadDetail{threadResult: newThreadResult(t), History: []threadEntry{}}
	for _, e := range history {
		by := answer.Role
		if e.From == t.Peer {
			by = answer.otherRole()
		}
		answer.History = append(answer.History, threadEntry{Type: e.Type, MessageID: e.MessageID, From: e.From, By: by, SentAt: e.Timestamp})
	}
	return a.Print(answer)
}

// threadPeer returns the peer that was given, or the only one with such a thread.
func threadPeer(ctx context.Context, s *app.Session, threadID, given string) (string, error) {
	if given != "" {
		return s.Resolve(ctx, given)
	}
	peers, err := s.Endpoint().ThreadPeers(ctx, threadID)
	switch {
	case err != nil:
		return "", err
	case len(peers) == 0:
		return "", apperr.Hintf(fault.New(fault.InvalidArgument, "no thread %.80q", threadID), "ace thread list shows them")
	case len(peers) > 1:
		return "", apperr.Hintf(apperr.Usagef("%d peers have a thread %q", len(peers), threadID), "say which with --with PEER")
	}
	return peers[0], nil
}
