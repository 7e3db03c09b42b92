package peercmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

type inviteOptions struct {
	out, agent, name string
	expires          time.Duration
	expiresGiven     bool
}

func newContactInviteCmd(a *command.Invocation) *cobra.Command {
	var o inviteOptions
	c := &cobra.Command{
		Use:               "invite PEER -o FILE [flags]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Admit a peer and write an invitation for it",
		Long: `Admit a peer and write an invitation file for it. The invitation lets that peer
request contact even if you are closed to strangers. Inviting removes any block.

The file is a credential, so give it to the peer over a private channel. The
peer runs ace contact import --connect within seven days.

ace pair is simpler: its link is short, and you need not know the peer's ID.`,
		Example: "  ace contact invite @bob@relay.example -o bob.invitation",
	}
	f := c.Flags()
	f.StringVarP(&o.out, "output", "o", "", "write to this new `FILE`, or - for standard output")
	command.DurationVar(f, &o.expires, "expires", 0, "the invitation's permit is valid for `DURATION` (default and maximum 30d)")
	f.StringVar(&o.agent, "agent", "", "read the peer's descriptor from `FILE` instead of looking it up")
	f.StringVar(&o.name, "name", "", nameUsage)
	return a.Leaf(c, 1, 1, []any{inviteResult{}}, func(ctx context.Context, args []string) error {
		o.expiresGiven = f.Changed("expires")
		return runContactInvite(ctx, a, args[0], o)
	})
}

func newContactImportCmd(a *command.Invocation) *cobra.Command {
	var name string
	var connect bool
	c := &cobra.Command{
		Use:   "import FILE|- [--name NAME] [--connect]",
		Short: "Import an invitation",
		Long: `Verify an invitation that a peer made for you, and store its permit. With
--connect, also request contact with that peer, as ace connect does.

The file may be a whole mail or chat message. On a terminal, - asks you to paste
the invitation.`,
	}
	c.Flags().StringVar(&name, "name", "", nameUsage)
	c.Flags().BoolVar(&connect, "connect", false, "request contact with the peer too")
	return a.Leaf(c, 1, 1, []any{importResult{}}, func(ctx context.Context, args []string) error {
		return runContactImport(ctx, a, args[0], name, connect)
	})
}

// inviteResult describes a new invitation. Block is set if it removed a block.
type inviteResult struct {
	view.ContactResult
	File            *string      `json:"file"` // null: standard output
	PermitExpiresAt int64        `json:"permit_expires_at"`
	ImportBy        int64        `json:"import_by_at"`
	Block           *blockResult `json:"block"`
}

func (r inviteResult) Render(p *view.Page) {
	p.Line("%s: %s", p.Peer(r.ACEID, r.PeerName), r.State)
	if r.File != nil {
		p.Line("wrote %s; give it only to the peer, over a private channel", *r.File)
	}
	p.Line("the peer must import it before it expires %s: ace contact import FILE --connect", p.At(r.ImportBy))
	p.Line("its permit expires %s", p.At(r.PermitExpiresAt))
	if r.Block != nil {
		r.Block.Render(p)
	}
}

// lifetime returns the permit's lifetime in seconds. 0 selects the maximum.
func (o inviteOptions) lifetime() (int64, error) {
	seconds := int64(o.expires / time.Second)
	if o.expiresGiven && seconds < 1 || seconds > wire.MaxPermitLifetime {
		return 0, apperr.Usagef("--expires must be between 1s and %dd", wire.MaxPermitLifetime/86400)
	}
	return seconds, nil
}

func (o inviteOptions) checkOutput() error {
	if o.out == "" {
		return apperr.SetHint(apperr.Usagef("the output file is missing"), "add -o FILE, or -o - for standard output")
	}
	if o.out == "-" {
		return nil
	}
	switch _, err := os.Lstat(o.out); {
	case err == nil:
		return apperr.SetHint(apperr.Usagef("%s already exists", o.out), "give -o the name of a new file")
	case !errors.Is(err, fs.ErrNotExist):
		return apperr.Usagef("%v", err)
	}
	if info, err := os.Stat(filepath.Dir(o.out)); err != nil || !info.IsDir() {
		return apperr.Usagef("there is no folder %s", filepath.Dir(o.out))
	}
	return nil
}

// tryOutput checks that the output is writable before anything is changed. A full
// device refuses even an empty write.
func tryOutput(a *command.Invocation, out string) error {
	if out == "-" {
		_, err := a.IO.Out.Write(nil)
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(out), ".new-*")
	if err != nil {
		return err
	}
	defer f.Close()
	if err := os.Remove(f.Name()); err != nil {
		return err
	}
	_, err = f.WriteString("\n")
	return err
}

// unwritten returns the error for an invitation that could not be written. It does
// not wrap the cause, because a closed pipe would then count as success.
func unwritten(cause error) error {
	return fault.Wrap(fault.StorageFailed, fmt.Errorf("%w: %s", command.ErrUnwritten, cause.Error()))
}

// inviteFailed explains how to undo an invitation that was made but not written.
// before is the peer's previous state. It returns nil for a nil err.
func inviteFailed(err error, peer, before string) error {
	switch {
	case err == nil:
		return nil
	case before == view.StateAdmitted:
		return apperr.SetHint(unwritten(err), "the peer stays admitted; run the command again to get an invitation")
	case before == view.StateBlocked:
		return apperr.SetHint(unwritten(err), "the peer is now unblocked and admitted; invite it again, or undo that: ace contact block %s", peer)
	}
	return apperr.SetHint(unwritten(err), "the peer is now admitted; invite it again, or undo that: ace contact forget %s", peer)
}

func runContactInvite(ctx context.Context, a *command.Invocation, typed string, o inviteOptions) error {
	if err := o.checkOutput(); err != nil {
		return err
	}
	if o.out == "-" && a.Flags.JSON {
		return apperr.Usagef("--json cannot be combined with -o -, which writes the invitation to standard output")
	}
	lifetime, err := o.lifetime()
	if err != nil {
		return err
	}
	agent, err := readAgent(a, o.agent)
	if err != nil {
		return err
	}
	if err := tryOutput(a, o.out); err != nil {
		return apperr.SetHint(unwritten(err), "nothing was changed; give -o a writable location")
	}
	return a.WithPeer(ctx, a.OpenOnline, (*peers.Service).ResolveOther, typed, func(ctx context.Context, s *app.Session, peer string) error {
		if err := peers.Of(s).LeaveLinkToOwner(ctx, peer); err != nil {
			return err
		}
		before, _, err := s.Endpoint().Contact(ctx, peer)
		if err != nil {
			return err
		}
		if name := userinput.Trim(o.name); name != "" { // an invalid name must fail before inviting
			if err := peers.Of(s).SetPetname(ctx, peer, name); err != nil {
				return err
			}
		}
		made, err := s.Endpoint().Invite(ctx, peer, core.InviteOptions{Agent: agent, Lifetime: lifetime})
		if errors.Is(err, fault.UnknownPeer) {
			return apperr.SetHint(err, "a peer at another relay cannot be found by its ID. Make a link instead with ace pair NAME, give the peer's handle, or pass --agent with the file that the peer writes with ace identity export --public --descriptor")
		}
		if err != nil {
			return err
		}
		if o.out == "-" {
			a.Say("the peer must import it before it expires %s: ace contact import - --connect", a.NewPage(nil).At(made.ImportBy))
			_, err := a.IO.Out.Write(append(made.Text, '\n'))
			return inviteFailed(err, peer, before.State)
		}
		if err := ownerfile.Create(o.out, append(made.Text, '\n')); err != nil {
			return inviteFailed(err, peer, before.State)
		}
		result := inviteResult{ContactResult: view.NewContactResult(made.Contact), File: &o.out, PermitExpiresAt: made.ExpiresAt, ImportBy: made.ImportBy}
		if made.Unblocked != nil {
			block := newBlockResult(*made.Unblocked, nil)
			result.Block = &block
		}
		return a.Print(result)
	})
}

// readAgent reads a PublishedAgent that was shared out of band. It returns null if
// file is "".
func readAgent(a *command.Invocation, file string) (wire.Value, error) {
	if file == "" {
		return wire.Value{}, nil
	}
	text, err := a.ReadArg(file, wire.MaxPublishedAgentBytes, fault.InvalidAuthorization)
	if err != nil {
		return wire.Value{}, err
	}
	v, err := wire.Parse(text, wire.MaxJSONDepth)
	return v, userinput.JSONError(file, text, fault.Wrap(fault.InvalidAuthorization, err))
}

// importResult describes an imported invitation. State is the inviter's state in the
// admission table, or null for a stranger.
type importResult struct {
	ACEID               string  `json:"ace_id"`
	PeerName            *string `json:"peer_name"`
	State               *string `json:"state"`
	HeldPermitExpiresAt *int64  `json:"held_permit_expires_at"`

	next string // the command to suggest
}

func (r importResult) Render(p *view.Page) {
	p.Line("%s invited you; the permit expires %s", p.Peer(r.ACEID, r.PeerName), p.TimeOr(r.HeldPermitExpiresAt))
	p.Line("%s", r.next)
}

// maxInvitationText allows for the line breaks and quote marks of mail.
const maxInvitationText = 2 * admission.MaxInvitationBytes

func readInvitation(ctx context.Context, a *command.Invocation, file string) ([]byte, error) {
	if file != "-" || !a.IO.InTTY || !a.IO.ErrTTY {
		return a.ReadArg(file, maxInvitationText, fault.InvalidAuthorization)
	}
	text, err := a.AskPasted(ctx, "Paste the invitation (it is not shown) and press Enter", maxInvitationText, func(text string) bool {
		return len(peers.FindInvitation([]byte(text))) > 0
	})
	return []byte(text), err
}

func runContactImport(ctx context.Context, a *command.Invocation, file, name string, connect bool) error {
	text, err := readInvitation(ctx, a, file)
	if err != nil {
		return err
	}
	if _, err := peers.ParseLink(string(text)); err == nil {
		return apperr.SetHint(apperr.Usagef("that is a link, not an invitation"), "use it with ace join")
	}
	open := a.OpenLocal
	if connect {
		open = a.OpenOnline
	}
	s, err := open(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	from, err := peers.Of(s).ImportInvitation(ctx, text)
	if err != nil {
		return userinput.JSONError(file, text, err)
	}
	if name = userinput.Trim(name); name != "" {
		if err := peers.Of(s).SetPetname(ctx, from.ACEID, name); err != nil {
			return err
		}
		from.Name = name
	}
	peer := peers.Of(s).PeerArgument(ctx, from.ACEID)
	next := "request contact: ace connect " + peer
	if connect {
		ctx, cancel := a.Deadline(ctx)
		defer cancel()
		if from, err = peers.Of(s).Connect(ctx, peers.ConnectRequest{Peer: from.ACEID}); err != nil {
			return fmt.Errorf("the invitation is imported, but ace connect %s failed: %w", peer, err)
		}
		next = "contact is requested, and you can already write: ace send " + peer + " hello"
	}
	return a.Print(importResult{from.ACEID, view.OrNull(from.Name), view.OrNull(from.State), view.TimeOrNull(from.HeldPermit), next})
}
