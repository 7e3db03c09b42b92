package peercmd

import (
	"context"
	"errors"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
)

type connectOptions struct {
	profile, note string
	wait          bool
}

func NewConnectCmd(a *command.Invocation) *cobra.Command {
	var o connectOptions
	c := &cobra.Command{
		Use:               "connect PEER [--profile ID] [--note TEXT] [--wait]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Ask a peer for contact",
		Example:           "  ace connect @bob@relay.example --note \"it is Alice\" --wait",
	}
	f := c.Flags()
	command.OnceVar(f, &o.profile, "profile", config.ProfileText, "`ID` of the profile you want to exchange") // 05#contact-requests has one
	f.StringVar(&o.note, "note", "", "`TEXT` the peer reads beside your request, at most 512 bytes")
	f.BoolVar(&o.wait, "wait", false, "wait for the answer")
	return a.Leaf(c, 1, 1, []any{view.ContactResult{}}, func(ctx context.Context, args []string) error {
		return runConnect(ctx, a, args[0], o)
	})
}

// check refuses what no peer could be sent, and completes a short profile name.
func (o *connectOptions) check(known config.Vocabulary) error {
	profiles, err := known.Named([]string{o.profile})
	if err != nil {
		return err
	}
	o.profile = profiles[0].ID
	if len(o.note) > wire.MaxNoteBytes || !utf8.ValidString(o.note) {
		return apperr.Usagef("--note is UTF-8 text of at most %d bytes", wire.MaxNoteBytes)
	}
	return nil
}

func runConnect(ctx context.Context, a *command.Invocation, typed string, o connectOptions) error {
	_, known, err := a.Vocabulary()
	if err != nil {
		return err
	}
	if err := o.check(known); err != nil {
		return err
	}
	return a.WithPeer(ctx, a.OpenOnline, (*app.Session).ResolveOther, typed, func(ctx context.Context, s *app.Session, peer string) error {
		c, err := s.Connect(ctx, app.ConnectRequest{Peer: peer, Profile: o.profile, Note: o.note})
		if err != nil {
			return err
		}
		if o.wait {
			if c, err = s.AwaitPermit(ctx, peer, view.StateAdmitted); err != nil {
				return stillAsked(err)
			}
		}
		return a.Print(view.NewContactResult(c))
	})
}

// stillAsked says what becomes of a request whose answer was not waited for to
// the end.
func stillAsked(err error) error {
	if errors.Is(err, apperr.ErrDeadline) {
		return apperr.Hintf(err, "the request waits at the peer; ace pull fetches the answer")
	}
	return err
}
