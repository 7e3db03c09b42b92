package peercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NewLookupCmd returns ace lookup.
func NewLookupCmd(a *command.Invocation) *cobra.Command {
	var from string
	c := &cobra.Command{
		Use:               "lookup PEER... | --from FILE|-",
		ValidArgsFunction: a.Complete(-1, command.PeerValues),
		Short:             "Fetch and verify a peer's keys and card",
		Long: `Fetch and verify a peer's descriptor and card, and pin its key event log.
Pinning stores the log, so that later keys are accepted only if they follow it.
For a known peer, the command asks all its relays and yours for newer keys.

PEER is a handle (@name@host), a name that you gave the peer, an ACE ID, or the
first 12 or more digits of a known peer's ID. With several peers, --json prints
one line for each.

--from reads the descriptor from a file instead of a relay. The peer creates the
file with ace identity export --public --descriptor.`,
		Example: "  ace lookup @bob@relay.example",
	}
	c.Flags().StringVar(&from, "from", "", "read the descriptor from `FILE`, or - for standard input")
	return a.Leaf(c, 0, -1, []any{view.PeerResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		switch {
		case from != "" && len(args) > 0:
			return apperr.Usagef("give either --from or the peer %q, not both", args[0])
		case from != "":
			return runLookupFile(ctx, a, from)
		case len(args) == 0:
			return apperr.DefaultHint(apperr.Usagef("ace lookup needs PEER or --from FILE"), "for example: ace lookup @bob@relay.example")
		}
		return runLookup(ctx, a, args)
	})
}

func runLookup(ctx context.Context, a *command.Invocation, typedPeers []string) error {
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	return a.ForEach(ctx, typedPeers, func(typed string) error {
		id, err := peers.Of(s).Resolve(ctx, typed)
		if err != nil {
			return err
		}
		defer s.SendWoken(ctx)
		found, err := s.Endpoint().LookupEverywhere(ctx, id)
		if err != nil {
			return err
		}
		return a.Print(view.NewPeerResult(found))
	})
}

func runLookupFile(ctx context.Context, a *command.Invocation, file string) error {
	text, err := a.ReadArg(file, wire.MaxPublishedAgentBytes, fault.InvalidAuthorization)
	if err != nil {
		return err
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	found, err := s.Endpoint().ImportAgent(ctx, text)
	if err != nil {
		return userinput.JSONError(file, text, err)
	}
	result := view.NewPeerResult(found)
	result.FromFile = true
	return a.Print(result)
}
