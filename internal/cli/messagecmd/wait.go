package messagecmd

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

const waitLong = `Wait until a condition is true, print the result and exit with 0. The command
exits at once if the condition is already true.

After --timeout (default 30s, 0 for no limit) it exits with 22. It exits earlier
if the condition can no longer be met: with 14 after a rejection, and with 15
after an expiry.

The commands receipt, message, answer and contact receive packets while they
wait, but do not run upkeep. If another process is receiving, or ace pull or
ace listen starts, they watch its results instead. They warn if that process is
suspended. The commands relay, registered and peer only query relays.`

// NewWaitCmd returns ace wait and its subcommands.
func NewWaitCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "wait", Short: "Wait for news, a message, a receipt, a contact or a relay", Long: waitLong},
		newWaitRelayCmd(a), newWaitRegisteredCmd(a), newWaitReceiptCmd(a), newWaitMessageCmd(a), newWaitAnswerCmd(a), newWaitNewsCmd(a), newWaitContactCmd(a), newWaitPeerCmd(a))
}

func newWaitRegisteredCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "registered",
		Short: "Wait until your identity is registered",
		Long: `Wait until your identity is registered at its relay with its current keys. This
command does not register it; ace publish and ace listen do.`,
	}
	return a.Leaf(c, 0, 0, []any{waitRegisteredResult{}}, func(ctx context.Context, _ []string) error { return runWaitRegistered(ctx, a) })
}

func newWaitReceiptCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "receipt MESSAGE_ID",
		Short: "Wait for the receipt of an outgoing message",
		Long: `Wait for the signed receipt of an outgoing message, and retry the message when
it is due. The first 8 characters of the message ID are enough.

The exit status is 14 if the peer rejects the message, and 15 if the message
expires or is abandoned. For a file, the command also sends the remaining parts,
and --timeout limits the time without progress.`,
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
		Short: "Wait until you can send to a peer",
		Long: `Wait until you hold a valid permit from a peer, which lets you send to it. A
permit stops being valid when the peer changes its signing key. This command
does not request contact; ace connect does.

The exit status is 14 if the peer declines, and 15 if your request expires.`,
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
		Long: `Wait until a peer's relay serves a valid descriptor for it. The peer is then
pinned, as with ace lookup.`,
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
		return whenDeadline(err, "register the identity: %s", s.Command("publish"))
	}
	return a.Print(waitRegisteredResult{s.ACEID(), s.Relay()})
}

// whenDeadline adds a hint only if err is the expiry of --timeout.
func whenDeadline(err error, format string, args ...any) error {
	if !errors.Is(err, apperr.ErrDeadline) {
		return err
	}
	return apperr.DefaultHint(err, format, args...)
}

func runWaitReceipt(ctx context.Context, a *command.Invocation, typed string) error {
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	out, err := send.New(s).Outgoing(ctx, typed)
	if err != nil {
		return apperr.DefaultHint(err, "find the ID with ace outbox list")
	}
	err = send.New(s).Outcome(ctx, out)
	if out.SettledAt == 0 {
		out, err = awaitReceipt(ctx, a, s, out)
	}
	if printed := a.Print(send.New(s).Explained(ctx, out)); printed != nil {
		return printed
	}
	return err
}

func awaitReceipt(ctx context.Context, a *command.Invocation, s *app.Session, out core.Outgoing) (core.Outgoing, error) {
	var report func(done, total int64)
	if out.Type == file.ID {
		progress := a.StartProgress("sending")
		defer progress.Stop()
		report = progress.Transfer()
	}
	ctx, cancel := files.Of(s).WaitDeadline(ctx, report, out)
	defer cancel()
	return send.New(s).Wait(ctx, out, core.StateDelivered)
}

func runWaitContact(ctx context.Context, a *command.Invocation, typed string) error {
	return a.WithPeer(ctx, a.OpenOnline, (*peers.Service).ResolveOther, typed, func(ctx context.Context, s *app.Session, peer string) error {
		var last core.Contact
		err := s.Await(ctx, func(ctx context.Context) (bool, error) {
			now, may, err := peers.Of(s).Permitted(ctx, peer)
			if err != nil {
				return false, err
			}
			before := last
			last = now
			return may, contactFailure(ctx, s, before, now)
		})
		if err != nil {
			return whenDeadline(err, "see what is missing: ace why %s", view.ShellQuote(userinput.Peer(typed)))
		}
		return a.Print(view.NewContactResult(last))
	})
}

// contactFailure returns an error if the contact can no longer be established. Both
// a refusal and an expired request remove the peer from the admission table.
func contactFailure(ctx context.Context, s *app.Session, before, now core.Contact) error {
	switch {
	case now.State == view.StateBlocked:
		return apperr.SetHint(fault.New(fault.NotPermitted, "you have blocked the peer"), "to undo that: ace contact unblock %s", peers.Of(s).PeerArgument(ctx, now.ACEID))
	case before.State != string(admission.Pending) || now.State != "":
		return nil
	case before.ExpiresAt != 0 && before.ExpiresAt <= s.Now():
		return apperr.SetHint(fault.New(fault.Expired, "the contact request expired without an answer"), "ask again: ace connect %s", peers.Of(s).PeerArgument(ctx, before.ACEID))
	}
	return peers.Of(s).DeclinedError(ctx, before.ACEID)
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
		id, err := peers.Of(s).Resolve(ctx, typed)
		if err == nil {
			found, err = s.Endpoint().Lookup(ctx, id)
		} else if !isAddress(typed) {
			return false, err // an unknown petname will not appear by waiting
		}
		if errors.Is(err, fault.UnknownPeer) {
			return false, nil
		}
		return err == nil, err
	})
	if err != nil {
		return whenDeadline(err, "the peer is not published yet; check its address, or wait longer with --timeout")
	}
	return a.Print(view.NewPeerResult(found))
}

// isAddress reports whether typed can name a peer that is not known locally.
func isAddress(typed string) bool {
	return wire.IsACEID(userinput.Peer(typed)) || strings.Contains(typed, "@")
}
