package messagecmd

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

const waitLong = `Wait until something has come about, print it and end with status 0. It may have
come about before. --timeout says how long (30s, 0 for ever); at its end the status
is 22. What will not come about any more ends it at once: 14 for a rejection, 15
for what has expired.

receipt, message and contact receive meanwhile as ace listen does, without its
upkeep, while no other process does. Where one does, they take nothing from it and
watch the store that it fills. One that receives keeps ace pull and another ace
listen from it. relay, registered and peer only ask relays.`

func NewWaitCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "wait", Short: "Wait for a message, a receipt, a contact or a relay", Long: waitLong},
		newWaitRelayCmd(a), newWaitRegisteredCmd(a), newWaitReceiptCmd(a), newWaitMessageCmd(a), newWaitContactCmd(a), newWaitPeerCmd(a))
}

func newWaitRegisteredCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "registered",
		Short: "Wait until the relay knows the identity",
		Long: `Wait until the home relay knows the identity with the keys that it has now. It is
not registered by this: ace publish and ace listen do that.`,
	}
	return a.Leaf(c, 0, 0, []any{waitRegisteredResult{}}, func(ctx context.Context, _ []string) error { return runWaitRegistered(ctx, a) })
}

func newWaitReceiptCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "receipt MESSAGE_ID",
		Short: "Wait for the receipt of a message you have queued",
		Long: `Wait for the signed receipt of a message you have queued, making the attempts that
fall due meanwhile. The start of its ID is enough, at least 8 characters. A message
that the peer rejects ends it with 14, one that expires or is abandoned with 15.`,
		Example:           "  ace wait receipt $(ace send bob hello --jq .message_id) --timeout 60s",
		ValidArgsFunction: a.Complete(1, command.SentValues),
	}
	return a.Leaf(c, 1, 1, []any{view.OutgoingResult{}}, func(ctx context.Context, args []string) error {
		return runWaitReceipt(ctx, a, args[0])
	})
}

func newWaitContactCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "contact PEER",
		Short: "Wait until you may write to a peer",
		Long: `Wait until you may write to a peer: until a valid permit of it is held. One that the
peer has voided with a new signing key is none. Nobody is asked for contact by this:
ace connect does that. A peer that declines ends it with 14, a request that ends
without an answer with 15.`,
		ValidArgsFunction: a.Complete(1, command.PeerValues),
	}
	return a.Leaf(c, 1, 1, []any{view.ContactResult{}}, func(ctx context.Context, args []string) error {
		return runWaitContact(ctx, a, args[0])
	})
}

func newWaitPeerCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "peer PEER",
		Short: "Wait until a peer is published",
		Long: `Wait until a peer can be looked up: until its relay serves a descriptor of it that
is valid. It is pinned as by ace lookup.`,
		ValidArgsFunction: a.Complete(1, command.PeerValues),
	}
	return a.Leaf(c, 1, 1, []any{view.PeerResult{}}, func(ctx context.Context, args []string) error { return runWaitPeer(ctx, a, args[0]) })
}

// waitRegisteredResult says where the identity is registered.
type waitRegisteredResult struct {
	ACEID string `json:"ace_id"`
	Relay string `json:"relay"`
}

func (r waitRegisteredResult) Render(p *view.Page) {
	p.Line("%s is registered at %s", p.ID(r.ACEID), r.Relay)
}

func runWaitRegistered(ctx context.Context, a *command.Invocation) error {
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if err := app.KeepAsking(ctx, s.Endpoint().Registered); err != nil {
		return whenDeadline(err, "ace --as %s publish registers it", s.Identity().Name)
	}
	return a.Print(waitRegisteredResult{s.ACEID(), s.Relay()})
}

// whenDeadline is WithHint for the deadline alone.
func whenDeadline(err error, format string, args ...any) error {
	if !errors.Is(err, apperr.ErrDeadline) {
		return err
	}
	return apperr.WithHint(err, format, args...)
}

func runWaitReceipt(ctx context.Context, a *command.Invocation, typed string) error {
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	out, err := s.Outgoing(ctx, typed)
	if err != nil {
		return apperr.WithHint(err, "ace outbox list shows the messages")
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	err = app.Outcome(out)
	if out.SettledAt == 0 {
		out, err = s.Wait(ctx, out, core.StateDelivered)
	}
	if printed := a.Print(view.NewOutgoingResult(out)); printed != nil {
		return printed
	}
	return err
}

func runWaitContact(ctx context.Context, a *command.Invocation, typed string) error {
	return a.WithPeer(ctx, a.OpenOnline, (*app.Session).ResolveOther, typed, func(ctx context.Context, s *app.Session, peer string) error {
		var last core.Contact
		err := s.Await(ctx, func(ctx context.Context) (bool, error) {
			now, may, err := s.Permitted(ctx, peer)
			if err != nil {
				return false, err
			}
			before := last
			last = now
			return may, mayCome(s, before, now)
		})
		if err != nil {
			return whenDeadline(err, "ace why %s says what is missing", typed)
		}
		return a.Print(view.NewContactResult(last))
	})
}

// mayCome tells why a contact will not come about any more. A refusal takes the
// peer out of the admission table, and so does the end of a request's time.
func mayCome(s *app.Session, before, now core.Contact) error {
	switch {
	case now.State == view.StateBlocked:
		return apperr.Hintf(fault.New(fault.NotPermitted, "you have blocked the peer"), "ace contact unblock lifts that")
	case before.State != string(admission.Pending) || now.State != "":
		return nil
	case before.ExpiresAt != 0 && before.ExpiresAt <= s.Now():
		return apperr.Hintf(fault.New(fault.Expired, "the contact request has ended without an answer"), "ace connect asks again")
	}
	return fault.New(fault.DeliveryRejected, "the peer declined the contact request")
}

func runWaitPeer(ctx context.Context, a *command.Invocation, typed string) error {
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	var found *core.Peer
	err = app.KeepAsking(ctx, func(ctx context.Context) (bool, error) {
		id, err := s.Resolve(ctx, typed)
		if err == nil {
			found, err = s.Endpoint().Lookup(ctx, id)
		} else if !isAddress(typed) {
			return false, err // a name of one's own that nobody has
		}
		if errors.Is(err, fault.UnknownPeer) {
			return false, nil
		}
		return err == nil, err
	})
	if err != nil {
		return whenDeadline(err, "the peer is not published where it was looked for")
	}
	return a.Print(view.NewPeerResult(found))
}

// isAddress reports whether what was typed names somebody also where nothing is
// known of them.
func isAddress(typed string) bool { return wire.IsACEID(typed) || strings.Contains(typed, "@") }
