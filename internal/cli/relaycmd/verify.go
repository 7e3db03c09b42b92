package relaycmd

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// storeReport is the result of verifying a store.
type storeReport relayadmin.Report

func (r storeReport) Render(p *view.Page) {
	verdict := "whole"
	if !r.Whole {
		verdict = "damaged"
	}
	p.Row("store", verdict)
	p.Row("identities", p.Number(r.Identities))
	p.Row("queued", packets(r.Entries, r.Bytes))
	p.Row("quarantined", p.Number(r.Quarantined))
	for _, problem := range r.Problems {
		p.Row("problem", termtext.Line(problem))
	}
}

func newRelayVerifyCmd(a *command.Invocation) *cobra.Command {
	var target adminTarget
	c := &cobra.Command{
		Use:   "verify [FILE]",
		Short: "Check the relay's store or a backup for damage",
		Long: `Check the structure of the relay's store, its totals and the digest of every
packet. With FILE, check that backup instead; - is standard input. Exits with 33
if there is damage.

The relay may be running or stopped. A store on a read-only disk can be checked
if its relay shut down cleanly.`,
	}
	target.addTo(c.Flags())
	return a.Leaf(c, 0, 1, []any{storeReport{}}, func(ctx context.Context, args []string) error {
		r, err := runRelayVerify(ctx, a, &target, args)
		if err != nil {
			return err
		}
		if err := a.Print(storeReport(r)); err != nil {
			return err
		}
		return checkIntact(r, "the store", target.flags())
	})
}

func runRelayVerify(ctx context.Context, a *command.Invocation, t *adminTarget, args []string) (r relayadmin.Report, err error) {
	defer a.StartProgress("checking the store").Stop()
	if len(args) == 1 {
		err = withBackup(a, args[0], "", func(path string) error {
			return asOwnerOf(path, func() error {
				r, err = verifyFile(ctx, a, path)
				return err
			})
		})
		return r, err
	}
	err = t.admin(a, func(c *relayadmin.Client) (err error) {
		if err = awaitReady(ctx, a, c); err == nil {
			r, err = c.Verify(ctx)
		}
		return err
	})
	if !isStopped(err) {
		return r, err
	}
	err = asOwnerOf(t.data, func() error {
		r, err = verifyStopped(ctx, a, t)
		return err
	})
	return r, err
}

func verifyStopped(ctx context.Context, a *command.Invocation, t *adminTarget) (r relayadmin.Report, err error) {
	if configured, err := t.withDatabase(ctx, a, func(db *relaysvc.OfflineDatabase) error {
		report, err := db.Verify(ctx)
		r = relayadmin.NewReport(report)
		return err
	}); configured {
		return r, err
	}
	if err := t.needStore(); err != nil {
		return r, err
	}
	r, err = verifyFile(ctx, a, t.db())
	return r, hintDamaged(err, t.flags())
}

func verifyFile(ctx context.Context, a *command.Invocation, path string) (relayadmin.Report, error) {
	r, err := relaydb.VerifyFile(ctx, path, a.Now())
	if err == nil {
		warnUnguarded(a, r)
	}
	return relayadmin.NewReport(r), hintLost(hintUnfinished(err, filepath.Dir(path)), storeFlags(filepath.Dir(path), ""))
}

// warnUnguarded warns that the store was read without its lock.
func warnUnguarded(a *command.Invocation, r relaydb.Report) {
	if r.Unguarded {
		a.Warn("the store could not be locked; if a relay is using it, recent writes may be reported as damage")
	}
}

// hintUnfinished adds a hint for a read-only store that needs crash recovery.
func hintUnfinished(err error, dir string) error {
	if !errors.Is(err, relaydb.ErrUnfinished) {
		return err
	}
	return apperr.SetHint(err, "copy the folder to a writable disk with cp -a %s COPY, then use --data COPY", view.ShellQuote(dir))
}

// checkIntact returns an error if the report lists problems.
func checkIntact(r relayadmin.Report, what, flags string) error {
	if r.Whole {
		return nil
	}
	return apperr.SetHint(fault.New(fault.StorageFailed, "%s is damaged: %s", what, view.Count(len(r.Problems), "problem")),
		"check the disk, then restore an intact backup: %s", strings.TrimSpace("ace relay restore FILE --force "+flags))
}
