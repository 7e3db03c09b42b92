package relaycmd

import (
	"context"
	"io"
	"os"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/view"
	"github.com/ace-toolkit/ace/relaysvc"
)

// plant stores the documents of --seed.
func (d *devRun) plant(ctx context.Context, server *relaysvc.Server) error {
	documents, done, err := d.openSeed()
	if err != nil {
		return err
	}
	defer done()
	seeded, err := server.Seed(ctx, documents)
	if err != nil {
		return apperr.Hintf(fault.Wrapf(fault.CodeOf(err), err, "--seed"), "the relay did not start: take the line out, or fetch the document anew")
	}
	if seeded.Elsewhere > 0 {
		d.Warn("--seed: another relay than %s is named in %d of %s: whoever looks them up goes there",
			d.ready.URL, seeded.Elsewhere, view.Count(seeded.Agents+seeded.Cards, "document"))
	}
	d.ready.Seeded = &view.SeededResult{Agents: seeded.Agents, Cards: seeded.Cards}
	return nil
}

func (d *devRun) openSeed() (r io.Reader, done func(), err error) {
	if d.o.seed == "-" {
		return d.IO.In, func() {}, nil
	}
	f, err := os.Open(d.o.seed)
	if err != nil {
		return nil, nil, apperr.Usagef("--seed: %v", err)
	}
	if info, err := f.Stat(); err != nil || info.IsDir() {
		f.Close()
		return nil, nil, apperr.Usagef("--seed: %s is a folder", d.o.seed)
	}
	return f, func() { f.Close() }, nil
}
