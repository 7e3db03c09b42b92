package messagecmd

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

func newWaitRelayCmd(a *command.Invocation) *cobra.Command {
	var readyFile string
	c := &cobra.Command{
		Use:   "relay [--ready-file FILE]",
		Short: "Wait until a relay serves",
		Long: `Wait until a relay serves: the one of --relay, else the home relay of the identity
to act as, whose keys are not opened. With --ready-file, it is the one whose ready
line the file gets, as of ace relay serve --ready-file; the file need not be there
yet.`,
		Example: `  ace relay serve --dev --exit-with-parent --ready-file r.json &
  ace wait relay --ready-file r.json && export ACE_RELAY=$(jq -r .url r.json)`,
	}
	c.Flags().StringVar(&readyFile, "ready-file", "", "`FILE` with the ready line of the relay")
	return a.Leaf(c, 0, 0, []any{waitRelayResult{}}, func(ctx context.Context, _ []string) error { return runWaitRelay(ctx, a, readyFile) })
}

// waitRelayResult names the relay that serves.
type waitRelayResult struct {
	Relay string `json:"relay"`
}

func (r waitRelayResult) Render(p *view.Page) { p.Line("%s serves", r.Relay) }

func runWaitRelay(ctx context.Context, a *command.Invocation, readyFile string) error {
	a.IO.CatchSignals()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	var relay string
	var last error // also of a first try that the deadline overtakes
	err := app.KeepAsking(ctx, func(ctx context.Context) (_ bool, err error) {
		defer func() { last = err }()
		url, urls, err := awaitedRelay(a, readyFile)
		if err != nil {
			return false, err
		}
		relay = url
		_, err = core.AskHealth(ctx, url, urls)
		if errors.Is(err, fault.RelayRejected) { // something else serves there, for now
			err = fault.Wrapf(fault.RelayProtocolError, err, "%s", url)
		}
		return err == nil, err
	})
	if err != nil && last != nil {
		return whenDeadline(err, "the last try: %s", termtext.Line(command.CauseOf(ctx, last).Error()))
	}
	if err != nil {
		return err
	}
	return a.Print(waitRelayResult{relay})
}

// awaitedRelay returns the relay that is waited for, with an error that may pass
// while it is not known yet.
func awaitedRelay(a *command.Invocation, readyFile string) (url string, urls wire.URLPolicy, err error) {
	if readyFile != "" {
		url, err = readReadyFile(readyFile)
		return url, wire.Development, err
	}
	if a.Options.AllowLoopback || a.Options.Relay == app.RelayDev {
		urls = wire.Development
	}
	if a.Options.Relay != "" {
		url, err = a.RelayURL(a.Options.Relay, a.Options.AllowLoopback)
		return url, urls, err
	}
	id, err := a.CurrentIdentity()
	if err != nil {
		return "", urls, err
	}
	url, err = a.HomeRelay(id)
	if err == nil && url == "" {
		err = app.ErrNoRelay(id)
	}
	return url, a.URLPolicy(id), err
}

// readReadyFile returns the URL of the ready line in a file. What is not there yet,
// or not whole, may still come.
func readReadyFile(path string) (url string, err error) {
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() { // a pipe would be waited for without end
		return "", apperr.Usagef("--ready-file: %s is no ordinary file", path)
	}
	var text []byte
	if err == nil {
		text, err = readStart(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "", fault.New(fault.FetchFailed, "%s is not there", path)
	}
	if err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}
	var line view.RelayReady
	if json.Unmarshal(text, &line) != nil || line.Event != "ready" {
		return "", fault.New(fault.FetchFailed, "%s has no ready line", path)
	}
	if err := wire.CheckRelayURL(line.URL, wire.Development); err != nil {
		return "", fault.Wrapf(fault.InvalidArgument, err, "%s", path)
	}
	return line.URL, nil
}

// readStart reads as much of a file as a ready line can have.
func readStart(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, view.ReadyLimit))
}
