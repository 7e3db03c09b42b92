package cli

import (
	"context"
	"errors"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/wire"
)

type connectOptions struct {
	profile, note string
	wait          bool
}

func newConnectCmd(a *app) *cobra.Command {
	var o connectOptions
	c := &cobra.Command{
		Use:               "connect PEER [--profile ID] [--note TEXT] [--wait]",
		ValidArgsFunction: a.complete(1, peerValues),
		Short:             "Ask a peer for contact",
		Example:           "  ace connect @bob@relay.example --note \"it is Alice\" --wait",
	}
	f := c.Flags()
	onceVar(f, &o.profile, "profile", profileText, "`ID` of the profile you want to exchange") // 05#contact-requests has one
	f.StringVar(&o.note, "note", "", "`TEXT` the peer reads beside your request, at most 512 bytes")
	f.BoolVar(&o.wait, "wait", false, "wait for the answer")
	return a.leaf(c, 1, 1, []any{contactAnswer{}}, func(ctx context.Context, args []string) error {
		return runConnect(ctx, a, args[0], o)
	})
}

// check refuses what no peer could be sent, and completes a short profile name.
func (o *connectOptions) check(known vocabulary) error {
	profiles, err := known.named([]string{o.profile})
	if err != nil {
		return err
	}
	o.profile = profiles[0].ID
	if len(o.note) > wire.MaxNoteBytes || !utf8.ValidString(o.note) {
		return usagef("--note is UTF-8 text of at most %d bytes", wire.MaxNoteBytes)
	}
	return nil
}

func runConnect(ctx context.Context, a *app, typed string, o connectOptions) error {
	_, known, err := a.vocabulary()
	if err != nil {
		return err
	}
	if err := o.check(known); err != nil {
		return err
	}
	return a.withPeer(ctx, a.open, (*session).other, typed, func(ctx context.Context, s *session, peer string) error {
		c, err := s.askForContact(ctx, ConnectRequest{Peer: peer, Profile: o.profile, Note: o.note})
		if err != nil {
			return err
		}
		if o.wait {
			if c, err = s.awaitPermit(ctx, peer, stateAdmitted); err != nil {
				return stillAsked(err)
			}
		}
		return a.print(newContactAnswer(c))
	})
}

// stillAsked says what becomes of a request whose answer was not waited for to
// the end.
func stillAsked(err error) error {
	if errors.Is(err, errDeadline) {
		return hintf(err, "the request waits at the peer; ace pull fetches the answer")
	}
	return err
}
