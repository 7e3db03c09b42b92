package peercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/qrtext"
	"github.com/ace-toolkit/ace/internal/userinput"
	"github.com/ace-toolkit/ace/internal/view"
)

// SetUp opens the identity to act as, and creates and publishes it if necessary. Another
// command package implements it.
type SetUp func(ctx context.Context, a *command.Invocation, nextRootOut string, needRelay func() error) (*app.Session, error)

// pairingOptions are the options that ace pair and ace join share.
type pairingOptions struct {
	core.PairingNames
	setUp       SetUp
	nextRootOut string
	noWait      bool
}

func (o *pairingOptions) addTo(f *pflag.FlagSet) {
	f.StringVar(&o.DisplayName, "display-name", "", "the `NAME` that the other person sees (default: your handle, identity or login name)")
	f.BoolVar(&o.noWait, "no-wait", false, "return at once; a later pull, listener, TUI or MCP server finishes")
	f.BoolVar(&o.Replace, "replace", false, "move a name that is already in use to the other person, without asking")
	f.StringVar(&o.nextRootOut, "next-root-out", "", "write the recovery key of a new identity to `FILE`")
}

func (o *pairingOptions) check() error {
	o.Petname, o.DisplayName = userinput.Trim(o.Petname), userinput.Trim(o.DisplayName)
	if _, err := peers.ParseLink(o.Petname); err == nil {
		return apperr.Hintf(apperr.Usagef("a link is not a name"), "to use a link, run ace join")
	}
	return app.AsUsage(o.Check())
}

type pairOptions struct {
	pairingOptions
	expires           time.Duration
	expiresGiven      bool
	confirm, qr, list bool
	cancel            string
}

// PairCmd returns the constructor of ace pair.
func PairCmd(setUp SetUp) func(*command.Invocation) *cobra.Command {
	return func(a *command.Invocation) *cobra.Command {
		o := pairOptions{pairingOptions: pairingOptions{setUp: setUp}}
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

At a private relay, a newcomer needs a registration code. Pass it with
--registration-code-file, and the link carries it. If you are new yourself, pass
two codes, or paste them when asked.

With --json, the link and the outcome are one line each.`,
			Example: `  ace pair bob --relay https://relay.example
  ace pair bob --qr --expires 1h --confirm
  ace pair bob --replace
  ace pair --list
  ace pair --cancel bob`,
		}
		f := c.Flags()
		o.addTo(f)
		command.DurationVar(f, &o.expires, "expires", core.DefaultLinkLifetime*time.Second, "the link expires after `DURATION`, at most 30d")
		f.BoolVar(&o.confirm, "confirm", false, "ask you before admitting the person who uses the link")
		f.BoolVar(&o.qr, "qr", false, "also draw the link as a QR code, on standard error")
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
			o.expiresGiven = f.Changed("expires")
			return runPair(ctx, a, o)
		})
	}
}

func runPair(ctx context.Context, a *command.Invocation, o pairOptions) error {
	lifetime := int64(o.expires / time.Second)
	if lifetime < 1 || lifetime > core.MaxLinkLifetime {
		return apperr.Usagef("--expires must be between 1s and %dd", core.MaxLinkLifetime/86400)
	}
	if err := o.check(); err != nil {
		return err
	}
	s, err := o.setUp(ctx, a, o.nextRootOut, nil)
	if err != nil {
		return err
	}
	defer s.Close()
	used, found, err := peers.Of(s).UsedLink(ctx, o.Petname)
	if err != nil {
		return err
	}
	if found && used.State == core.PairingConfirming {
		return finishPairing(ctx, a, s, used, o.noWait)
	}
	if !o.Replace {
		if o.Replace, err = askToReplace(ctx, a, s, o.Petname); err != nil {
			return err
		}
	}
	if found && !o.Replace {
		a.Say("%s is already your contact. For a new link under that name: %s", o.Petname, s.Command("pair "+view.ShellQuote(o.Petname)+" --replace"))
		return finishPairing(ctx, a, s, used, o.noWait)
	}
	code, err := codeForLink(ctx, a, s, o.Petname)
	if err != nil {
		return err
	}
	options := core.LinkOptions{PairingNames: o.PairingNames, Confirm: o.confirm, Code: code}
	if o.expiresGiven {
		options.Lifetime = lifetime
	}
	now := s.Now() // a second later, 7 d would be shown as 6 d
	made, err := peers.Of(s).CreateLink(ctx, options)
	if err != nil {
		return err
	}
	if err := showLink(a, s, made, now, o.qr); err != nil {
		return err
	}
	made.Confirm = made.NeedsDecision
	if o.noWait {
		a.Say("Once they have joined, %s.", howToFinish(s, made.Pairing))
		a.OfferService(ctx, s.Identity())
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

// codeForLink returns a given registration code that this identity has not used itself.
// If there is none and the relay is private, it asks for one on a terminal.
func codeForLink(ctx context.Context, a *command.Invocation, s *app.Session, petname string) (code relayapi.RegistrationCode, err error) {
	own := s.Identity().Settings.RegisteredWith
	isSpare := func(c relayapi.RegistrationCode) bool { return c.Digest() != own }
	if own != "" && !slices.ContainsFunc(a.Codes, isSpare) && a.Interactive() && !a.Flags.Yes && !peers.Of(s).HasLink(ctx, petname) {
		a.Say("Your relay is private, so a newcomer needs a code of their own from ace relay invite.")
		if _, err := a.AskCodes(ctx, "Paste a code for "+cmp.Or(petname, "them")+", or press Enter if they already use ace"); err != nil {
			return code, err
		}
	}
	if i := slices.IndexFunc(a.Codes, isSpare); i >= 0 {
		return a.Codes[i], nil
	}
	return code, nil
}

func showLink(a *command.Invocation, s *app.Session, made core.CreatedLink, now int64, qr bool) (err error) {
	text, who := made.Link.Reveal(), cmp.Or(made.Petname, "the other person")
	switch {
	case made.Renewed && made.EarlierExpiry < made.ExpiresAt:
		a.Say("This extends your earlier link for %s. An earlier copy keeps its own expiry, %s, so send this one. To replace the link, first run: %s",
			who, view.UTC(made.EarlierExpiry), s.Command("pair --cancel "+made.ID))
	case made.Renewed:
		a.Say("Your earlier link for %s still works, and expires with this one. To replace it, first run: %s", who, s.Command("pair --cancel "+made.ID))
	}
	if made.Link.Code.Relay() == "" && s.Identity().Settings.RegisteredWith != "" {
		a.Say("The link has no registration code, so a newcomer needs one from the relay's operator.")
	}
	page := a.NewPage(nil)
	page.Now = func() int64 { return now }
	a.Say("Give this link to %s, who runs ace join with it. It works once and expires %s.", who, page.At(made.ExpiresAt))
	result := view.NewPairingResult(made.Pairing)
	result.Link = &text
	if a.Flags.JSON {
		err = a.PrintJSON(result)
	} else { // on one line, whatever the terminal's width
		_, err = fmt.Fprintln(a.IO.Out, text)
	}
	if err != nil || !qr {
		return err
	}
	lines, err := qrtext.Lines(text)
	format := "%s\n"
	if a.IO.ErrTTY { // scanners need dark modules on a light ground, whatever the theme
		format = "\x1b[97;40m%s\x1b[0m\n"
	}
	for _, line := range lines {
		fmt.Fprintf(a.IO.Err, format, line)
	}
	return err
}

// finishPairing waits for a pairing unless noWait is set, and prints it with the next step.
func finishPairing(ctx context.Context, a *command.Invocation, s *app.Session, p core.Pairing, noWait bool) (err error) {
	if !noWait {
		if p, err = awaitPairing(ctx, a, s, p); err != nil {
			return err
		}
	}
	if noWait && p.State == core.PairingConfirming {
		_, err := showJoiner(ctx, a, s, p)
		if err == nil {
			sayHowToDecide(a, s, p)
		}
		return err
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
		a.OfferService(ctx, s.Identity())
		a.Say("The pairing is not finished yet. Next: %s", s.Command("pull"))
		return nil
	}
	a.Say("To be sure who this is, compare the safety words in a call or in person.")
	if result.PeerName == nil {
		a.Say("To give them a name: %s", s.Command("contact name "+peer+" NAME"))
	}
	a.OfferService(ctx, s.Identity())
	a.Say("Read messages with %s. Next: %s", s.Command("tui"), s.Command("send "+peer+" hello"))
	return nil
}

func awaitPairing(ctx context.Context, a *command.Invocation, s *app.Session, p core.Pairing) (core.Pairing, error) {
	if p.State == core.PairingWaiting {
		a.Say("Waiting for %s. You can press Ctrl-C; later, %s.", cmp.Or(p.Petname, "the other person"), howToFinish(s, p))
	}
	waiting, cancel := a.GivenDeadline(ctx)
	defer cancel()
	done, err := peers.Of(s).AwaitPairing(waiting, p.ID, func(p core.Pairing) error { return confirmJoiner(waiting, a, s, p) })
	if waiting.Err() != nil && done.Unfinished() {
		done.Confirm = p.Confirm
		return done, apperr.Hintf(cmp.Or(context.Cause(waiting), err), "the pairing stays open; later, %s", howToFinish(s, done))
	}
	return done, err
}

// showJoiner prints who has used a link, and what accepting that peer would change.
func showJoiner(ctx context.Context, a *command.Invocation, s *app.Session, p core.Pairing) (peers.Naming, error) {
	result, err := peers.Of(s).DescribePairing(ctx, p)
	if err != nil {
		return peers.Naming{}, err
	}
	result.PeerName = nil // the name is not bound yet
	if err := a.Print(result); err != nil {
		return peers.Naming{}, err
	}
	naming, err := peers.Of(s).FindNaming(ctx, p.Peer)
	if naming.Conflict != nil {
		a.Say("%s", naming.Describe())
	}
	return naming, err
}

func sayHowToDecide(a *command.Invocation, s *app.Session, p core.Pairing) {
	a.Say("To admit them: %s", s.Command("contact accept "+p.Peer))
	a.Say("If this is the wrong person: %s", s.Command("pair --cancel "+p.ID))
}

// confirmJoiner asks whether to admit the holder of a link. --yes does not answer this.
func confirmJoiner(ctx context.Context, a *command.Invocation, s *app.Session, p core.Pairing) error {
	naming, err := showJoiner(ctx, a, s, p)
	if err != nil {
		return err
	}
	if !a.Interactive() || a.Flags.Yes {
		sayHowToDecide(a, s, p)
		return nil
	}
	for {
		answer, err := a.Ask(ctx, "Is this "+cmp.Or(p.Petname, "the right person")+"? No makes the link invalid (y/n)", "")
		if err != nil {
			return err
		}
		deciding, cancel := a.Deadline(ctx)
		switch userinput.Word(answer) {
		case "y", "yes":
			if _, err = naming.Accept(deciding, peers.Of(s)); errors.Is(err, delivery.ErrNoReply) {
				err = nil // the pairing repeats the reply
			}
		case "n", "no":
			err = peers.Of(s).RejectRequest(deciding, p.Peer)
		default:
			cancel()
			continue
		}
		cancel()
		return err
	}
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
		list = append(list, view.NewPairingResult(p))
	}
	return a.Print(list)
}

func cancelPairing(ctx context.Context, a *command.Invocation, typed string) error {
	s, err := a.OpenSigning(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	p, err := peers.Of(s).CancelPairing(ctx, typed)
	if err != nil {
		return err
	}
	return a.Print(view.NewPairingResult(p))
}
