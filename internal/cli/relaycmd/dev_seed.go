package relaycmd

import (
	"bytes"
	"context"
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/relaysvc"
)

// maxSeedBytes limits the size of the --seed file.
const maxSeedBytes = 256 << 20

// seed stores the documents of --seed.
func (d *devRun) seed(ctx context.Context, server *relaysvc.Server) error {
	documents, err := d.ReadArg(d.o.seed, maxSeedBytes, fault.InvalidArgument)
	if err != nil {
		return fmt.Errorf("--seed: %w", err)
	}
	seeded, err := server.Seed(ctx, bytes.NewReader(documents))
	if err != nil {
		return apperr.SetHint(fault.Wrapf(fault.CodeOf(err), err, "--seed"), "the relay did not start; remove that line or fetch the document again")
	}
	if seeded.Elsewhere > 0 {
		d.Warn("--seed: %d of %s name a relay other than %s; peers will use that relay instead",
			seeded.Elsewhere, view.Count(seeded.Agents+seeded.Cards, "document"), d.ready.URL)
	}
	d.ready.Seeded = &view.SeededResult{Agents: seeded.Agents, Cards: seeded.Cards}
	return nil
}
