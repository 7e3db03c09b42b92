package messagecmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NewWakeCmd returns ace wake and its subcommands.
func NewWakeCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{
		Use:   "wake",
		Short: "Have your relay notify a gateway of new packets",
		Long: `Have your relay notify a push gateway when a packet arrives for you. The gateway
can then start an endpoint to fetch it. A notification contains only the
gateway's token.

Notifications are optional: ace pull and ace listen work without them, and some
relays do not offer them.`,
	}, newWakeSetCmd(a), newWakeClearCmd(a))
}

func newWakeSetCmd(a *command.Invocation) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "set GATEWAY --token-file FILE|-",
		Short: "Register a push gateway",
		Long: `Register the URL of a push gateway at your relay, replacing any earlier one.

The first line of FILE is the token that the gateway issued. Keep it secret,
because anyone who has it can wake you. The registration ends when you run
ace unpublish, or after seven days without a fetch.`,
		Example: "  ace wake set https://push.example/ace --token-file token",
	}
	c.Flags().StringVar(&file, "token-file", "", "read the token from an owner-only `FILE`, or - for standard input")
	return a.Leaf(c, 1, 1, []any{wakeResult{}}, func(ctx context.Context, args []string) error {
		token, err := readWakeToken(a, file)
		if err != nil {
			return err
		}
		gateway := userinput.Trim(args[0])
		return changeWake(ctx, a, gateway, func(ctx context.Context, s *app.Session) error { return s.Endpoint().SetWake(ctx, gateway, token) })
	})
}

func newWakeClearCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "clear",
		Short: "Remove the push gateway",
		Long:  "Remove the push gateway that is registered at your relay, if there is one.",
	}
	return a.Leaf(c, 0, 0, []any{wakeResult{}}, func(ctx context.Context, _ []string) error {
		return changeWake(ctx, a, "", func(ctx context.Context, s *app.Session) error { return s.Endpoint().ClearWake(ctx) })
	})
}

// wakeResult names the registered gateway, which is null if there is none.
type wakeResult struct {
	ACEID   string  `json:"ace_id"`
	Relay   string  `json:"relay"`
	Gateway *string `json:"gateway"`
}

func (r wakeResult) Render(p *view.Page) {
	if r.Gateway == nil {
		p.Line("%s notifies no gateway", r.Relay)
		return
	}
	p.Line("%s notifies %s", r.Relay, *r.Gateway)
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
			return apperr.DefaultHint(err, "this relay does not offer notifications; use ace listen or ace pull instead")
		}
		return err
	}
	return a.Print(wakeResult{s.ACEID(), s.Relay(), view.OrNull(gateway)})
}

// wakeTokenLimit exceeds the size of any token with its line ending.
const wakeTokenLimit = 1024

// readWakeToken reads the token from a file. It is never an argument, because other
// users of the machine can read command lines.
func readWakeToken(a *command.Invocation, file string) (string, error) {
	if file == "" {
		return "", apperr.DefaultHint(apperr.Usagef("the token is missing"), "give --token-file FILE, or --token-file - for standard input")
	}
	read := ownerfile.Read
	if file == "-" {
		read = func(name string, limit int64) ([]byte, error) { return a.ReadArg(name, limit, fault.InvalidArgument) }
	}
	text, err := read(file, wakeTokenLimit)
	if err != nil {
		return "", apperr.Usagef("cannot read the token: %v", err)
	}
	return userinput.Trim(string(userinput.FirstLine(userinput.UTF8(text)))), nil
}
