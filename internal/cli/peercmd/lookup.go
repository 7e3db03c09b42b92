package peercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewLookupCmd(a *command.Invocation) *cobra.Command {
	var from string
	c := &cobra.Command{
		Use:               "lookup PEER... | --from FILE|-",
		ValidArgsFunction: a.Complete(-1, command.PeerValues),
		Short:             "Fetch, verify and pin what peers publish",
		Long: `Fetch and verify what peers publish, and pin their key event logs. PEER is an
ACE ID, @name@host, a name you gave, or the start of a known peer's ID (at least
12 digits). With several peers, --json answers with one line for each.

With --from the peer's descriptor comes from a file, as ace identity export
--public --descriptor writes it, and no relay is asked.`,
		Example: "  ace lookup @bob@relay.example",
	}
	c.Flags().StringVar(&from, "from", "", "`FILE` with the published descriptor of a peer, - for standard input")
	return a.Leaf(c, 0, -1, []any{view.PeerResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		switch {
		case from != "" && len(args) > 0:
			return apperr.Usagef("--from names the peer: leave %q out", args[0])
		case from != "":
			return runLookupFile(ctx, a, from)
		case len(args) == 0:
			return apperr.WithHint(apperr.Usagef("which peer?"), "see ace lookup --help")
		}
		return runLookup(ctx, a, args)
	})
}

func runLookup(ctx context.Context, a *command.Invocation, peers []string) error {
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	return a.ForEach(ctx, peers, func(typed string) error {
		id, err := s.Resolve(ctx, typed)
		if err != nil {
			return err
		}
		found, err := s.Endpoint().Lookup(ctx, id)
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
		return err
	}
	answer := view.NewPeerResult(found)
	answer.FromFile = true
	return a.Print(answer)
}
