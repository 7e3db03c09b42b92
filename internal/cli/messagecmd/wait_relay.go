package messagecmd

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

func newWaitRelayCmd(a *command.Invocation) *cobra.Command {
	var readyFile string
	c := &cobra.Command{
		Use:   "relay [--ready-file FILE]",
		Short: "Wait until a relay is up",
		Long: `Wait until a relay answers requests. The relay is the one given with --relay, or
else the home relay of your identity. No passphrase is needed.

With --ready-file, the relay's URL comes from the file that ace relay serve
--ready-file writes. The file does not need to exist yet.`,
		Example: `  ace relay serve --dev --exit-with-parent --ready-file r.json &
  ace wait relay --ready-file r.json && export ACE_RELAY=$(jq -r .url r.json)`,
	}
	c.Flags().StringVar(&readyFile, "ready-file", "", "read the relay's URL from its ready `FILE`")
	return a.Leaf(c, 0, 0, []any{waitRelayResult{}}, func(ctx context.Context, _ []string) error { return runWaitRelay(ctx, a, readyFile) })
}

// waitRelayResult names the relay that answered.
type waitRelayResult struct {
	Relay string `json:"relay"`
}

func (r waitRelayResult) Render(p *view.Page) { p.Line("%s is up", r.Relay) }

func runWaitRelay(ctx context.Context, a *command.Invocation, readyFile string) error {
	a.IO.CatchSignals()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	var relay string
	var last error // set even if the deadline interrupts the first try
	err := app.KeepAsking(ctx, func(ctx context.Context) (_ bool, err error) {
		defer func() { last = err }()
		url, urls, err := awaitedRelay(a, readyFile)
		if err != nil {
			return false, err
		}
		relay = url
		_, err = a.AskHealth(ctx, url, urls)
		if errors.Is(err, fault.RelayRejected) { // a proxy may answer before the relay is up
			err = fault.Wrapf(fault.RelayProtocolError, err, "%s", url)
		}
		return err == nil, err
	})
	if err != nil && last != nil {
		return whenDeadline(err, "last error: %s", termtext.Line(command.CauseOf(ctx, last).Error()))
	}
	if err != nil {
		return err
	}
	return a.Print(waitRelayResult{relay})
}

// awaitedRelay returns the URL to wait for. The error is transient while the URL is
// not known yet.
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
		err = a.ErrNoRelay(id)
	}
	return url, a.URLPolicy(id), err
}

// readReadyFile returns the URL in a relay's ready file. A missing or incomplete file
// is a transient error.
func readReadyFile(path string) (url string, err error) {
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() { // opening a pipe could block forever
		return "", apperr.Usagef("--ready-file: %s is not a regular file", path)
	}
	var text []byte
	if err == nil {
		text, err = readStart(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "", fault.New(fault.FetchFailed, "%s does not exist", path)
	}
	if err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}
	var line view.RelayReady
	if json.Unmarshal(userinput.UTF8(text), &line) != nil || line.Event != "ready" {
		return "", fault.New(fault.FetchFailed, "%s has no ready line", path)
	}
	if err := wire.CheckRelayURL(line.URL, wire.Development); err != nil {
		return "", fault.Wrapf(fault.InvalidArgument, err, "%s", path)
	}
	return line.URL, nil
}

// readStart reads a file up to the maximum size of a ready line.
func readStart(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, view.ReadyLimit))
}
