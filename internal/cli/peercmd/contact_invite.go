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
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

type inviteOptions struct {
	out, agent, name string
	expires          time.Duration
	expiresGiven     bool
}

func newContactInviteCmd(a *command.Invocation) *cobra.Command {
	var o inviteOptions
	c := &cobra.Command{
		Use:               "invite PEER -o FILE [--expires D] [--agent FILE] [--name NAME]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Admit a peer and write an invitation for it",
		Long: `Admit a peer and write an invitation for it, which lets it ask for contact
although you are closed to strangers. That lifts a block. Give the file to the
peer over a private channel: it is a credential. The peer runs ace contact import
and then ace connect. The invitation can be imported until your descriptor ends,
at most seven days; --expires is about the permit in it.`,
		Example: "  ace contact invite @bob@relay.example -o bob.invitation",
	}
	f := c.Flags()
	f.StringVarP(&o.out, "output", "o", "", "write it to this new `FILE`, - for standard output")
	command.DurationVar(f, &o.expires, "expires", 0, "how `LONG` the permit is valid, as 48h; 30d by default, and at most")
	f.StringVar(&o.agent, "agent", "", "`FILE` with the peer's published agent, for one that no relay knows")
	f.StringVar(&o.name, "name", "", "a `NAME` of your own for the peer")
	return a.Leaf(c, 1, 1, []any{inviteResult{}}, func(ctx context.Context, args []string) error {
		o.expiresGiven = f.Changed("expires")
		return runContactInvite(ctx, a, args[0], o)
	})
}

func newContactImportCmd(a *command.Invocation) *cobra.Command {
	var name string
	c := &cobra.Command{
		Use:   "import FILE|- [--name NAME]",
		Short: "Take in an invitation",
		Long: `Take in an invitation that a peer made for you: it is verified, and the permit in
it is held. Nobody is admitted by that: ace connect asks for contact with it.`,
	}
	c.Flags().StringVar(&name, "name", "", "a `NAME` of your own for the peer")
	return a.Leaf(c, 1, 1, []any{importResult{}}, func(ctx context.Context, args []string) error {
		return runContactImport(ctx, a, args[0], name)
	})
}

// inviteResult tells of an invitation that was made. Block is the decision that
// lifted a block, or null.
type inviteResult struct {
	view.ContactResult
	File            *string      `json:"file"` // null: standard output
	PermitExpiresAt int64        `json:"permit_expires_at"`
	Block           *blockResult `json:"block"`
}

func (r inviteResult) Render(p *view.Page) {
	p.Line("%s: %s", p.Peer(r.ACEID, r.PeerName), r.State)
	if r.File != nil {
		p.Line("wrote %s: give it to the peer over a private channel, and to nobody else", *r.File)
	}
	p.Line("the permit in it ends %s", p.Time(r.PermitExpiresAt))
	if r.Block != nil {
		r.Block.Render(p)
	}
}

// lifetime is the life of the permit in seconds, 0 for the longest, which is that
// of one for which nothing was said.
func (o inviteOptions) lifetime() (int64, error) {
	seconds := int64(o.expires / time.Second)
	if o.expiresGiven && seconds < 1 || seconds > wire.MaxPermitLifetime {
		return 0, apperr.Usagef("--expires is between 1s and %dd", wire.MaxPermitLifetime/86400)
	}
	return seconds, nil
}

func (o inviteOptions) checkOutput() error {
	if o.out == "" {
		return apperr.Usagef("-o FILE says where the invitation goes")
	}
	if o.out == "-" {
		return nil
	}
	switch _, err := os.Lstat(o.out); {
	case err == nil:
		return apperr.Usagef("%s exists already", o.out)
	case !errors.Is(err, fs.ErrNotExist):
		return apperr.Usagef("%v", err)
	}
	if info, err := os.Stat(filepath.Dir(o.out)); err != nil || !info.IsDir() {
		return apperr.Usagef("%s is no folder", filepath.Dir(o.out))
	}
	return nil
}

// tryOutput fails where it can be foreseen that no invitation can be written: a
// device that takes nothing refuses even an empty write.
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

// unwritten is the error of an invitation that was not written. It does not wrap
// its cause, for a closed pipe would then pass as a reader that has what it wanted.
func unwritten(cause error) error {
	return fault.Wrap(fault.StorageFailed, fmt.Errorf("%w: %s", command.ErrUnwritten, cause.Error()))
}

// inviteFailed says what stands of an invitation that was made and not written, and
// how the peer gets the state back that it had before. It returns nil for a nil err.
func inviteFailed(err error, peer, before string) error {
	switch {
	case err == nil:
		return nil
	case before == view.StateAdmitted:
		return apperr.Hintf(unwritten(err), "the peer stays admitted: invite it again for another invitation")
	case before == view.StateBlocked:
		return apperr.Hintf(unwritten(err), "the peer is unblocked and admitted all the same: invite it again, or undo that with ace contact block %s", peer)
	}
	return apperr.Hintf(unwritten(err), "the peer is admitted all the same: invite it again, or end the contact with ace contact forget %s", peer)
}

func runContactInvite(ctx context.Context, a *command.Invocation, typed string, o inviteOptions) error {
	if err := o.checkOutput(); err != nil {
		return err
	}
	if o.out == "-" && a.Flags.JSON {
		return apperr.Usagef("-o - writes the invitation alone to standard output: leave --json out")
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
		return apperr.Hintf(unwritten(err), "nothing was changed: name a place that can be written with -o")
	}
	return a.WithPeer(ctx, a.OpenOnline, (*app.Session).ResolveOther, typed, func(ctx context.Context, s *app.Session, peer string) error {
		before, _, err := s.Endpoint().Contact(ctx, peer)
		if err != nil {
			return err
		}
		if o.name != "" { // first: a name that cannot be is no invitation
			if err := s.Endpoint().SetName(ctx, peer, o.name); err != nil {
				return err
			}
		}
		made, err := s.Endpoint().Invite(ctx, peer, core.InviteOptions{Agent: agent, Lifetime: lifetime})
		if err != nil {
			return err
		}
		if o.out == "-" {
			_, err := a.IO.Out.Write(append(made.Text, '\n'))
			return inviteFailed(err, peer, before.State)
		}
		if err := ownerfile.Create(o.out, append(made.Text, '\n')); err != nil {
			return inviteFailed(err, peer, before.State)
		}
		answer := inviteResult{ContactResult: view.NewContactResult(made.Contact), File: &o.out, PermitExpiresAt: made.ExpiresAt}
		if made.Unblocked != nil {
			block := newBlockResult(*made.Unblocked, nil)
			answer.Block = &block
		}
		return a.Print(answer)
	})
}

// readAgent reads a PublishedAgent that was shared out of band, null for no file.
func readAgent(a *command.Invocation, file string) (wire.Value, error) {
	if file == "" {
		return wire.Value{}, nil
	}
	text, err := a.ReadArg(file, wire.MaxPublishedAgentBytes, fault.InvalidAuthorization)
	if err != nil {
		return wire.Value{}, err
	}
	v, err := wire.Parse(text, wire.MaxJSONDepth)
	return v, fault.Wrapf(fault.InvalidAuthorization, err, "%s", file)
}

// importResult tells of an invitation that was taken in. State is that of the
// inviter here, null for a stranger.
type importResult struct {
	ACEID               string  `json:"ace_id"`
	PeerName            *string `json:"peer_name"`
	State               *string `json:"state"`
	HeldPermitExpiresAt *int64  `json:"held_permit_expires_at"`
}

func (r importResult) Render(p *view.Page) {
	p.Line("%s lets you ask for contact; its permit ends %s", p.Peer(r.ACEID, r.PeerName), p.TimeOr(r.HeldPermitExpiresAt))
	p.Line("ask with ace connect %s", r.ACEID)
}

func runContactImport(ctx context.Context, a *command.Invocation, file, name string) error {
	text, err := a.ReadArg(file, admission.MaxInvitationBytes, fault.InvalidAuthorization)
	if err != nil {
		return err
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	from, err := s.Endpoint().ImportInvitation(ctx, text)
	if err != nil {
		return apperr.Hintf(err, "ask the peer for a new invitation: it is for one identity, and can be imported for at most seven days")
	}
	if name != "" {
		if err := s.Endpoint().SetName(ctx, from.ACEID, name); err != nil {
			return err
		}
		from.Name = name
	}
	return a.Print(importResult{from.ACEID, view.OrNull(from.Name), view.OrNull(from.State), view.TimeOrNull(from.HeldPermit)})
}
