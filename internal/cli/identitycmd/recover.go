package identitycmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/rekey"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/sys/keyring"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

type recoverOptions struct {
	renewOptions
	next                      nextRoots
	fromRelay, kel            string
	id                        string
	rehearsal, passphraseLost bool
}

func newIdentityRecoverCmd(a *command.Invocation) *cobra.Command {
	var o recoverOptions
	c := &cobra.Command{
		Use:   "recover --next-root FILE [--from-relay URL | --kel FILE] [--rehearse] [flags]",
		Short: "Recover an identity after theft or loss",
		Long: `Use the recovery key to regain control of an identity whose keys
were stolen or lost. Recovery revokes the current root and every signing key
that it authorised, and writes a new recovery key to a new file.

The command notifies your contacts, and lists those that it could not reach. A
contact refuses the old keys once it has fetched the notice.

If the identity is on this machine, its messages and contacts stay. Otherwise
ace gets the public log from --from-relay or --kel, and creates the identity
under the name given with --as. Messages, contacts and permits are then lost.
Payment details are not copied from the relay, because a thief may have changed
them. The identity is closed to strangers. The plan lists what you need to set
again.

If the passphrase is wrong, or the keyring no longer has it, the settings,
contacts and blocks stay. Stored messages cannot be decrypted, so they move to a
folder where the old passphrase still opens them. The new keys get the
passphrase that you pass, or a new one. --passphrase-lost skips the attempt.

--rehearse checks that the recovery key is valid and changes nothing. It also
asks the relay whether that key was already used on another machine.`,
		Example: `  ace identity recover --rehearse --next-root /media/usb/alice.next-root
  ace --as alice identity recover --next-root alice.next-root \
    --from-relay https://relay.example`,
	}
	o.renewOptions.add(c)
	o.next.add(c)
	f := c.Flags()
	f.StringVar(&o.fromRelay, "from-relay", "", "get the log from the relay at `URL` (default: the home relay)")
	f.StringVar(&o.kel, "kel", "", "read the log from `FILE`: an exported log, descriptor or card")
	f.StringVar(&o.id, "id", "", "the identity's handle or ACE `ID`, for a key from ace identity next-root")
	f.BoolVar(&o.passphraseLost, "passphrase-lost", false, "do not unlock the current keys, and set the stored messages aside")
	f.BoolVar(&o.rehearsal, "rehearse", false, "only check that the recovery key is valid")
	return a.Leaf(c, 0, 0, []any{renewedResult{}, rehearsalResult{}}, func(ctx context.Context, _ []string) error {
		return runIdentityRecover(ctx, a, o)
	})
}

// rehearsalResult is the result of ace identity recover --rehearse.
type rehearsalResult struct {
	Fits     bool          `json:"fits"` // always true; a mismatch is an error
	ACEID    string        `json:"ace_id"`
	Name     *string       `json:"name"` // null for an identity that is not in this home
	NextRoot string        `json:"next_root"`
	Sources  []string      `json:"sources"` // of the log
	KELSeq   int64         `json:"kel_seq"`
	Drops    []rekey.Event `json:"drops"`
	Budget   rekey.Budget  `json:"budget_after"`
	// RelayChecked is true if a relay served the log. Otherwise the next root may
	// have been used on another machine.
	RelayChecked bool `json:"relay_checked"`
}

func (r rehearsalResult) Render(p *view.Page) {
	sentence(p, "%s is the valid recovery key of %s", r.NextRoot, r.ACEID)
	p.Row(p.Label("log", "key changes"), p.Label("up to seq ", "up to number ")+p.Number(r.KELSeq), "from "+termtext.Line(strings.Join(r.Sources, ", ")))
	for _, e := range r.Drops {
		eventRow(p, "a recovery would drop", e.Seq, e.Type)
	}
	p.Row("room left afterwards", r.Budget.String())
	if !r.RelayChecked {
		sentence(p, "no relay served the log, so ace cannot tell whether this recovery key was used on another machine")
	}
	p.Line("nothing was changed")
}

func runIdentityRecover(ctx context.Context, a *command.Invocation, o recoverOptions) error {
	a.IO.CatchSignals()
	r, err := findRecovery(ctx, a, o)
	if err != nil {
		return err
	}
	if o.rehearsal {
		return rehearse(ctx, a, r, &o.next)
	}
	options, err := o.forChange(a)
	if err != nil {
		return err
	}
	typed := r.Identity != nil && a.Interactive() && !hasPassphraseSource(a, r.Identity.Name)
	fromEnv := a.IO.Env("ACE_PASSPHRASE") != "" // reading it removes it
	if typed && !o.passphraseLost {
		if encrypted, _ := r.Identity.Store.Encrypted(); encrypted { // Begin reports a failure
			a.Say("if the passphrase is lost, leave it empty")
		}
	}
	change, err := r.Begin(ctx, options)
	if err != nil {
		return err
	}
	defer change.Close()
	n := &renewal{Change: change, a: a}
	if change.PassphraseLost() && !o.dryRun {
		if err := chooseNewPassphrase(ctx, a, change, typed); err != nil {
			return err
		}
	}
	next, err := n.nextRoots(ctx, &o.next, r.Log, o.dryRun)
	if err != nil {
		return err
	}
	defer next.Destroy()
	if o.dryRun {
		return n.printPlan()
	}
	name := n.Identity.Name
	question := "Recover the identity " + name + "?"
	if r.Identity == nil {
		question = "Recover this identity as " + name + "?"
	}
	if err := n.confirm(ctx, question); err != nil {
		return err
	}
	if r.Identity == nil && n.Passphrase == nil {
		if n.Passphrase, err = newPassphrase(ctx, a, name, a.WantsKeyring(name)); err != nil {
			return err
		}
	}
	if err := r.Apply(ctx, change, next); err != nil {
		return err
	}
	o.next.warnOfFiles(a, n.Identity.Settings)
	if !fromEnv {
		offerToStayUnlocked(ctx, a, n.Identity, n.Passphrase)
	}
	return n.finish(ctx)
}

func hasPassphraseSource(a *command.Invocation, name string) bool {
	s := a.ConfiguredSource(name)
	return a.Options.Passphrase.Given() || a.IO.Env("ACE_PASSPHRASE") != "" || s.Given() || s.Entry != "" || len(s.Command) > 0
}

// chooseNewPassphrase sets the passphrase of the keys that replace locked ones. A source's
// passphrase is kept, so that the source works afterwards. A typed one was a guess.
func chooseNewPassphrase(ctx context.Context, a *command.Invocation, c *rekey.Change, typed bool) (err error) {
	name, given := c.Identity.Name, a.Options.Passphrase.Given() || a.IO.Env("ACE_PASSPHRASE") != ""
	c.Keyring = a.WantsKeyring(name) && !given
	switch {
	case c.Passphrase != nil && !typed:
	case c.Keyring:
		c.Passphrase = keyring.Generate()
	default:
		clear(c.Passphrase)
		c.Passphrase, err = newPassphrase(ctx, a, name, false)
	}
	return err
}

func findRecovery(ctx context.Context, a *command.Invocation, o recoverOptions) (r *rekey.Recovery, err error) {
	options := rekey.RecoveryOptions{
		NextRootFile: o.next.file, FromRelay: userinput.Trim(o.fromRelay), LogFile: o.kel, Offline: o.noPublish, Rehearsal: o.rehearsal,
		PassphraseLost: o.passphraseLost,
	}
	switch {
	case o.next.file == "":
		return nil, apperr.Usagef("--next-root FILE is required: pass the path of your recovery key")
	case options.FromRelay != "" && o.kel != "":
		return nil, apperr.Usagef("--from-relay and --kel cannot be used together")
	}
	if options.ACEID, _, err = nextRootInfo(ctx, o.next.file); err != nil {
		return nil, err
	}
	if o.kel != "" {
		if options.FileLog, err = a.ReadLog(o.kel); err != nil {
			return nil, err
		}
	}
	if options.ACEID == "" {
		if options.ACEID, err = ownerOfOfflineKey(ctx, a, o.next.file, o.id, options.FileLog); err != nil {
			return nil, err
		}
	}
	return rekey.FindRecovery(ctx, a.App, options)
}

// rehearse checks that the next root opens and matches the log.
func rehearse(ctx context.Context, a *command.Invocation, r *rekey.Recovery, next *nextRoots) error {
	name := ""
	if r.Identity != nil {
		name = r.Identity.Name
	}
	var pass []byte
	if _, encrypted, err := readNextRootInfo(ctx, next.file); err == nil && encrypted && !next.pass.Given() && !a.Interactive() {
		if pass, err = a.Passphrase(ctx, name); err != nil {
			return err
		}
		defer clear(pass)
	}
	opened, err := next.open(ctx, a, r.Log, pass)
	if err != nil {
		return err
	}
	opened.seed.Destroy()
	clear(opened.pass)
	plan := r.Preview()
	return a.Print(rehearsalResult{
		Fits: true, ACEID: r.ACEID, Name: view.OrNull(name), NextRoot: next.file, Sources: r.Sources,
		KELSeq: r.Log.Seq(), Drops: plan.Dropped, Budget: plan.Budget, RelayChecked: plan.RelayChecked,
	})
}
