package messagecmd

import (
	"bytes"
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewWakeCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{
		Use:   "wake",
		Short: "Be woken when something waits at the relay",
		Long: `Have the home relay tell a gateway of yours when something waits for you, so that
an endpoint that is not running can be started to fetch it. A wake carries a
token of the gateway's and nothing else. Nothing depends on it: what waits is
fetched by ace pull and ace listen all the same. Not every relay offers it.`,
	}, newWakeSetCmd(a), newWakeClearCmd(a))
}

func newWakeSetCmd(a *command.Invocation) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "set GATEWAY --token-file FILE|-",
		Short: "Register where wakes go",
		Long: `Register the gateway that the home relay wakes, in place of an earlier one. The
gateway issued the token, which is the first line of FILE, or of standard input
for "-": whoever knows it can wake you. The registration ends with ace unpublish,
or after seven days in which nothing is fetched.`,
		Example: "  ace wake set https://push.example/ace --token-file token",
	}
	c.Flags().StringVar(&file, "token-file", "", "`FILE` that only you can read, with the gateway's token")
	return a.Leaf(c, 1, 1, []any{wakeResult{}}, func(ctx context.Context, args []string) error {
		token, err := readWakeToken(a, file)
		if err != nil {
			return err
		}
		return changeWake(ctx, a, args[0], func(ctx context.Context, s *app.Session) error { return s.Endpoint().SetWake(ctx, args[0], token) })
	})
}

func newWakeClearCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "clear",
		Short: "End the wakes",
		Long:  "Remove the registration of a gateway at the home relay, if there is one.",
	}
	return a.Leaf(c, 0, 0, []any{wakeResult{}}, func(ctx context.Context, _ []string) error {
		return changeWake(ctx, a, "", func(ctx context.Context, s *app.Session) error { return s.Endpoint().ClearWake(ctx) })
	})
}

// wakeResult says which gateway the relay wakes, null for none.
type wakeResult struct {
	ACEID   string  `json:"ace_id"`
	Relay   string  `json:"relay"`
	Gateway *string `json:"gateway"`
}

func (r wakeResult) Render(p *view.Page) {
	if r.Gateway == nil {
		p.Line("%s sends no wakes", r.Relay)
		return
	}
	p.Line("%s wakes %s", r.Relay, *r.Gateway)
}

func changeWake(ctx context.Context, a *command.Invocation, gateway string, change func(context.Context, *app.Session) error) error {
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if err := change(ctx, s); err != nil {
		if apperr.RemoteIs(err, relayapi.NotFound) {
			return apperr.WithHint(err, "this relay does not offer wakes; ace listen and ace pull need none")
		}
		return err
	}
	return a.Print(wakeResult{s.ACEID(), s.Relay(), view.OrNull(gateway)})
}

// wakeTokenLimit is larger than any token, with the end of its line.
const wakeTokenLimit = 1024

// readWakeToken reads a token, which never stands on a command line: other users
// of the machine can read those.
func readWakeToken(a *command.Invocation, file string) (string, error) {
	if file == "" {
		return "", apperr.WithHint(apperr.Usagef("the token is missing"), "give --token-file FILE, or --token-file - for standard input")
	}
	read := ownerfile.Read
	if file == "-" {
		read = func(name string, limit int64) ([]byte, error) { return a.ReadArg(name, limit, fault.InvalidArgument) }
	}
	text, err := read(file, wakeTokenLimit)
	if err != nil {
		return "", apperr.Usagef("the token: %v", err)
	}
	line, _, _ := bytes.Cut(text, []byte("\n"))
	return string(bytes.TrimSuffix(line, []byte("\r"))), nil
}
