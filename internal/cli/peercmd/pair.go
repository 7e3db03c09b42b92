package peercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/links"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

const (
	audience     = "the other person sees"
	replaceUsage = "move a name that is already in use to the other person, without asking"
)

type pairOptions struct {
	links.MakeOptions
	list   bool
	cancel string
}

// PairCmd returns the constructor of ace pair.
func PairCmd(h links.Host) func(*command.Invocation) *cobra.Command {
	return func(a *command.Invocation) *cobra.Command {
		var o pairOptions
		c := &cobra.Command{
			Use:               "pair [NAME] [flags]",
			ValidArgsFunction: cobra.NoFileCompletions,
			Short:             "Make a link with which one person becomes your contact",
			Long: `Print a link and wait until somebody uses it with ace join. That person becomes
your contact under the local name NAME. Share the link privately: it admits the
first identity that uses it.

Without an identity, this command creates one at --relay. You can stop waiting
at any time. The link keeps working, and the same command shows it again.

If NAME has a new identity, or the wrong person used the link, --replace makes a
new link whose user takes over the name. You are always asked before a link
names somebody whom you already know.

At a private relay, the link carries a registration code for a newcomer. A relay
that runs under your account issues it automatically. Otherwise pass it with
--registration-code-file. If you are new yourself, pass two codes, or paste them
when asked.

With --json, the link and the outcome are one line each.`,
			Example: `  ace pair bob --relay https://relay.example
  ace pair bob --qr --expires 1h --confirm
  ace pair bob --replace
  ace pair --list
  ace pair --cancel bob`,
		}
		f := c.Flags()
		o.AddTo(f, audience)
		f.BoolVar(&o.Replace, "replace", false, replaceUsage)
		f.BoolVar(&o.list, "list", false, "list the links that you have made or used")
		f.StringVar(&o.cancel, "cancel", "", "cancel the link with this ID or `NAME`")
		return a.Leaf(c, 0, 1, []any{view.PairingResult{}, view.PairingList{}}, func(ctx context.Context, args []string) error {
			switch {
			case o.list && o.cancel != "", (o.list || o.cancel != "") && len(args) > 0:
				return apperr.Usagef("give only one of NAME, --list and --cancel")
			case o.list:
				return listPairings(ctx, a)
			case o.cancel != "":
				return cancelPairing(ctx, a, o.cancel)
			case len(args) > 0:
				o.Petname = args[0]
			}
			return runPair(ctx, a, h, o)
		})
	}
}

func runPair(ctx context.Context, a *command.Invocation, h links.Host, o pairOptions) error {
	if err := o.Check(); err != nil {
		return err
	}
	s, err := h.Open(ctx, a, o.Options)
	if err != nil {
		return err
	}
	defer s.Close()
	used, found, err := peers.Of(s).UsedLink(ctx, o.Petname)
	if err != nil {
		return err
	}
	if found && used.State == core.PairingConfirming {
		return finishPairing(ctx, a, s, used, o.NoWait)
	}
	if !o.Replace {
		if o.Replace, err = askToReplace(ctx, a, s, o.Petname); err != nil {
			return err
		}
	}
	if found && !o.Replace {
		a.Say("%s is already your contact. For a new link under that name: %s", o.Petname, s.Command("pair "+view.ShellQuote(o.Petname)+" --replace"))
		return finishPairing(ctx, a, s, used, o.NoWait)
	}
	made, err := links.Make(ctx, a, s, o.MakeOptions, links.Request{For: o.Petname, Places: 1, Exists: peers.Of(s).HasLink(ctx, o.Petname), Create: peers.Of(s).CreateLink})
	if err != nil {
		return err
	}
	made.Confirm = made.NeedsDecision
	if o.NoWait {
		a.Say("Once they have joined, %s.", howToFinish(s, made.Pairing))
		a.Services().OfferListener(ctx, s.Identity())
		return nil
	}
	return finishPairing(ctx, a, s, made.Pairing, false)
}

// howToFinish returns the clause that says how to finish a pairing without waiting for it.
func howToFinish(s *app.Session, p core.Pairing) string {
	switch {
	case !p.Confirm && p.State != core.PairingConfirming || p.State == core.PairingAnswering:
		return "any " + s.Command("pull") + " finishes the pairing"
	case p.Petname != "":
		return "run " + s.Command("pair "+view.ShellQuote(p.Petname)) + " to decide whether to admit them"
	}
	return "run " + s.Command("pull") + " and " + s.Command("contact requests") + " to decide whether to admit them"
}

// askToReplace asks whether the user of a new link takes a petname from the peer that has it.
func askToReplace(ctx context.Context, a *command.Invocation, s *app.Session, petname string) (bool, error) {
	conflict, err := s.Endpoint().FindNameConflict(ctx, "", petname)
	if err != nil || conflict == nil || peers.Of(s).HasLink(ctx, petname) {
		return false, err
	}
	return agrees(ctx, a, fmt.Sprintf("You already know %s as %s. Make a new link, and move the name to the person who uses it?", view.ShortID(conflict.Holder), petname))
}

// agrees asks a question about a petname. The answer is no without a terminal, and also
// with --yes, which scripts pass in order to create an identity.
func agrees(ctx context.Context, a *command.Invocation, question string) (bool, error) {
	if !a.Interactive() || a.Flags.Yes {
		return false, nil
	}
	answer, err := a.Ask(ctx, question+" (y/N)", "")
	return slices.Contains([]string{"y", "yes"}, userinput.Word(answer)), err
}

// finishPairing waits for a pairing unless noWait is set, and prints it with the next step.
func finishPairing(ctx context.Context, a *command.Invocation, s *app.Session, p core.Pairing, noWait bool) (err error) {
	if !noWait {
		if p, err = awaitPairing(ctx, a, s, p); err != nil {
			return err
		}
	}
	if noWait && p.State == core.PairingConfirming {
		return links.ShowUndecided(ctx, a, s, p)
	}
	result, err := peers.Of(s).DescribePairing(ctx, p)
	if err != nil {
		return err
	}
	if err := a.Print(result); err != nil {
		return err
	}
	peer := peers.Of(s).PeerArgument(ctx, p.Peer)
	if p.Unfinished() {
		a.Services().OfferListener(ctx, s.Identity())
		if progress := peers.Of(s).ProgressOf(ctx, p); p.Joining && progress.Queued {
			a.Say("%s", progress.Sentences())
			return nil
		}
		a.Say("The pairing is not finished yet. Next: %s", s.Command("pull"))
		return nil
	}
	a.Say("To be sure who this is, compare the safety words in a call or in person.")
	if result.PeerName == nil {
		a.Say("To give them a name: %s", s.Command("contact name "+peer+" NAME"))
	}
	a.Services().OfferListener(ctx, s.Identity())
	a.Say("Read messages with %s. Next: %s", s.Command("tui"), s.Command("send "+peer+" hello"))
	return nil
}

func awaitPairing(ctx context.Context, a *command.Invocation, s *app.Session, p core.Pairing) (core.Pairing, error) {
	if p.State == core.PairingWaiting && (!p.Joining || !sayIfQueued(ctx, a, s, p)) {
		a.Say("Waiting for %s. You can press Ctrl-C; later, %s.", cmp.Or(p.Petname, "the other person"), howToFinish(s, p))
	}
	waiting, cancel := a.GivenDeadline(ctx)
	defer cancel()
	done, err := peers.Of(s).AwaitPairing(waiting, p.ID, func(p core.Pairing) error { return links.Decide(waiting, a, s, p) })
	if waiting.Err() != nil && done.Unfinished() {
		done.Confirm = p.Confirm
		return done, apperr.SetHint(cmp.Or(context.Cause(waiting), err), "the pairing stays open; later, %s", howToFinish(s, done))
	}
	return done, err
}

func listPairings(ctx context.Context, a *command.Invocation) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	all, err := s.Endpoint().Pairings(ctx)
	if err != nil {
		return err
	}
	list := view.PairingList{}
	for _, p := range all {
		list = append(list, peers.Of(s).PairingResult(ctx, p))
	}
	return a.Print(list)
}

func cancelPairing(ctx context.Context, a *command.Invocation, typed string) error {
	s, err := a.OpenSigning(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	return links.Cancel(ctx, a, s, typed)
}
