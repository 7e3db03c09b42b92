package peercmd

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/pairing"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/links"
)

type joinOptions struct {
	links.Options
	host links.Host
}

// JoinCmd returns the constructor of ace join.
func JoinCmd(h links.Host) func(*command.Invocation) *cobra.Command {
	return func(a *command.Invocation) *cobra.Command {
		o := joinOptions{host: h}
		c := &cobra.Command{
			Use:               "join [LINK] [--petname NAME] [flags]",
			ValidArgsFunction: cobra.NoFileCompletions,
			Short:             "Use a link to become a contact or to enter a room",
			Long: `Use a link from ace pair or ace room, and wait until the person who made it has
answered. Without an identity, this command creates one at the link's relay.
Everybody whom the owner adds to a room can write to you once you have joined.

Without LINK, it asks for the link or reads standard input. That keeps the link
out of the process list. You can paste the whole message around it.

The output of ace relay invite works too. It registers you at that relay.`,
			Example: "  ace join --petname ann\n  ace join --petname ann --no-wait < message.txt",
		}
		c.Flags().StringVar(&o.Petname, "petname", "", "give the other person, or the room, this local `NAME`")
		o.AddTo(c.Flags(), audience)
		c.Flags().BoolVar(&o.Replace, "replace", false, replaceUsage)
		// A link that was wrapped arrives as several arguments.
		return a.Leaf(c, 0, -1, []any{view.PairingResult{}, view.PublishedResult{}}, func(ctx context.Context, args []string) error {
			return runJoin(ctx, a, args, o)
		})
	}
}

func runJoin(ctx context.Context, a *command.Invocation, args []string, o joinOptions) error {
	if err := o.Check(); err != nil {
		return err
	}
	text, err := readLinkText(ctx, a, args)
	if err != nil {
		return err
	}
	link, err := peers.ParseLink(text)
	codes, codeErr := app.ParseCodes(text)
	switch noLink := errors.Is(err, pairing.ErrNoLink); {
	case noLink && codeErr == nil:
		return joinRelay(ctx, a, codes[0], o)
	case noLink && !errors.Is(codeErr, app.ErrNoCode):
		return apperr.SetHint(apperr.Usagef("%v", codeErr), "copy the whole code that ace relay invite printed")
	case err != nil:
		return err
	case codeErr == nil && link.Code.Relay() == "" && a.Options.RegistrationCode.Relay() == "":
		a.Options.RegistrationCode = codes[0]
	}
	var adopt func() error
	if chosen, _ := a.RelayURL(a.Options.Relay, true); a.Options.Relay == "" || chosen == link.Relay {
		adopt = func() error { return a.AdoptLink(ctx, link) }
		if a.Options.RegistrationCode.Relay() == "" { // without the fingerprint, which only a new home relay gets
			a.Options.RegistrationCode = link.Code
		}
	}
	s, err := o.host.SetUp(ctx, a, o.NextRootOut, adopt)
	if err != nil {
		return app.ExplainSpentLink(err, link, a.Options.RegistrationCode)
	}
	defer s.Close()
	if err := offerNewAddress(ctx, a, s, link.Relay, link.Fingerprint); err != nil {
		return err
	}
	if err := checkJoinName(ctx, a, s, link, &o); err != nil {
		return err
	}
	p, err := peers.Of(s).Join(ctx, peers.JoinRequest{Link: link, PairingNames: o.PairingNames, Alone: true})
	if err != nil {
		return err
	}
	if waiting, _ := peers.Of(s).DescribePairing(ctx, p); p.Unfinished() && !o.NoWait && len(waiting.OwnSafetyWords) > 0 {
		a.Say("If they ask, your safety words are: %s", strings.Join(waiting.OwnSafetyWords, " "))
	}
	if link.ForRoom {
		return finishRoomJoin(ctx, a, s, p, o.DisplayName, o.NoWait)
	}
	return finishPairing(ctx, a, s, p, o.NoWait)
}

// checkJoinName checks --petname, and asks whether to take it from the peer that has it.
func checkJoinName(ctx context.Context, a *command.Invocation, s *app.Session, link pairing.Link, o *joinOptions) error {
	if link.ForRoom {
		return rooms.Of(s).CheckJoinName(ctx, link, o.Petname)
	}
	conflict, err := s.Endpoint().FindNameConflict(ctx, link.Inviter, o.Petname)
	if err == nil && conflict != nil && !o.Replace {
		o.Replace, err = agrees(ctx, a, "Name the maker of this link "+o.Petname+", although "+conflict.Error()+"?")
	}
	return err
}

// readLinkText returns the arguments, or else what the user pastes or pipes.
func readLinkText(ctx context.Context, a *command.Invocation, args []string) (string, error) {
	switch {
	case len(args) > 1 || len(args) == 1 && args[0] != "-":
		return strings.Join(args, "\n"), nil
	case !a.IO.InTTY:
		text, err := a.ReadArg("-", pairing.MaxTextBytes, fault.InvalidArgument)
		return string(text), err
	case a.Flags.NoInput || !a.IO.ErrTTY:
		return "", apperr.SetHint(apperr.Usagef("the link is missing"), "pass it as an argument or on standard input")
	}
	return a.AskPasted(ctx, "Paste the link (it is not shown) and press Enter", pairing.MaxTextBytes, func(text string) bool {
		_, linkErr := pairing.Parse(text)
		_, codeErr := app.ParseCodes(text)
		return linkErr == nil || codeErr == nil
	})
}

// joinRelay registers with a code from ace relay invite.
func joinRelay(ctx context.Context, a *command.Invocation, code relayapi.RegistrationCode, o joinOptions) error {
	a.Options.RegistrationCode = code
	s, err := o.host.SetUp(ctx, a, o.NextRootOut, func() error {
		a.Options.Relay = code.Relay()
		return nil
	})
	if err != nil {
		return err
	}
	defer s.Close()
	if err := offerNewAddress(ctx, a, s, code.Relay(), code.Fingerprint()); err != nil {
		return err
	}
	if err := app.CheckCodeRelay(s, code); err != nil {
		return err
	}
	published, err := a.PublishWith(ctx, s, core.PublishOptions{})
	if err != nil {
		return err
	}
	if err := a.Print(published); err != nil {
		return err
	}
	a.Services().OfferListener(ctx, s.Identity())
	a.Say("You are registered at %s. Next: %s", s.Relay(), s.Command("pair NAME"))
	return nil
}
