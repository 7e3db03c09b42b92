package peercmd

import (
	"context"
	"errors"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

type connectOptions struct {
	profile, note string
	wait          bool
}

// NewConnectCmd returns ace connect.
func NewConnectCmd(a *command.Invocation) *cobra.Command {
	var o connectOptions
	c := &cobra.Command{
		Use:               "connect PEER [--profile ID] [--note TEXT] [--wait]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Send a contact request",
		Long: `Send a contact request to a peer. Once the peer accepts, you can send messages
to each other. Fetch the answer with ace pull, or use --wait.

A relay keeps two requests from one network until the peer fetches them. If it
has no room for yours, ace pull or a listener repeats it.

A peer that is closed to strangers must give you a link first; see ace join.`,
		Example: "  ace connect @bob@relay.example --note \"it is Alice\" --wait",
	}
	f := c.Flags()
	command.OnceVar(f, &o.profile, "profile", config.ProfileText, "`ID` of the profile to use with the peer, such as text or commerce") // a request names one (05#contact-requests)
	f.StringVar(&o.note, "note", "", "`TEXT` to show with your request, at most 512 bytes")
	f.BoolVar(&o.wait, "wait", false, "wait for the answer")
	return a.Leaf(c, 1, 1, []any{view.ContactResult{}}, func(ctx context.Context, args []string) error {
		return runConnect(ctx, a, args[0], o)
	})
}

// check validates the note and expands a short profile name.
func (o *connectOptions) check(known config.Vocabulary) error {
	profiles, err := known.Named([]string{o.profile})
	if err != nil {
		return err
	}
	o.profile = profiles[0].ID
	if len(o.note) > wire.MaxNoteBytes || !utf8.ValidString(o.note) {
		return apperr.Usagef("--note must be UTF-8 text of at most %d bytes", wire.MaxNoteBytes)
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
	return a.WithPeer(ctx, a.OpenOnline, (*peers.Service).ResolveOther, typed, func(ctx context.Context, s *app.Session, peer string) error {
		defer s.UpkeepAroundSend(ctx)()
		c, err := peers.Of(s).Connect(ctx, peers.ConnectRequest{Peer: peer, Profile: o.profile, Note: o.note})
		if err != nil {
			return err
		}
		if o.wait {
			if c, err = peers.Of(s).AwaitPermit(ctx, peer, view.StateAdmitted); err != nil {
				return explainUnanswered(err, s, peers.Of(s).PeerArgument(ctx, peer))
			}
		}
		return a.Print(view.NewContactResult(c))
	})
}

// explainUnanswered adds a hint if --timeout expired before the peer answered.
func explainUnanswered(err error, s *app.Session, peer string) error {
	if errors.Is(err, apperr.ErrDeadline) {
		return apperr.SetHint(err, "the peer has not answered yet, which it does with ace pull and ace contact accept; wait for the answer with %s", s.Command("wait contact "+peer))
	}
	return err
}
