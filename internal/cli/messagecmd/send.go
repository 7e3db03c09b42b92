package messagecmd

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
)

type sendOptions struct {
	known              config.Vocabulary
	connect, noAttempt bool
	wait               string // "", relayed or delivered
	messageType        string
	body, bodyFile     string
	set, setFiles      []string
	thread, requestID  string
}

func NewSendCmd(a *command.Invocation) *cobra.Command {
	var o sendOptions
	c := &cobra.Command{
		Use:               "send PEER [TEXT] [flags]",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Queue a message and try to relay it",
		Long: `Queue a message durably and try once to relay it. Exit status 0 means that it is
queued; with --wait it means that the recipient's signed receipt has come.

Where the policy asks you first (ace help config), the message is held: it is
pending_approval, and nothing of it leaves before ace outbox approve. With the
same --request-id for the same message, a command answers with what became of it
the first time.

TEXT "-", or no TEXT with something on standard input, takes the text from
there, without the line break at its end.

A message of another type has members instead of TEXT: --set NAME=VALUE for each,
as in --set settlement.method=stripe-link. Types of official profiles have short
names, as rfq for ace:commerce:rfq:1. An rfq opens a thread; the other commerce
messages belong to one, and refer by themselves to the message they answer. Where
that one, or the message itself, has expired, you are asked first, or warned when
nobody can be.`,
		Example: `  ace send @bob@relay.example "hello"
  ace send bob --type rfq --set need="a logo" --set maxPrice=100 --set currency=USDC
  ace send --connect @bob@relay.example "hello" --wait --timeout 60s
  uptime | ace send bob --request-id "$(date +%F)"`,
	}
	f := c.Flags()
	f.BoolVar(&o.connect, "connect", false, "ask for contact first where need be, and wait for the answer")
	f.StringVar(&o.wait, "wait", "", "wait until the message has this `STATE`: delivered, if none is given, or relayed")
	f.Lookup("wait").NoOptDefVal = core.StateDelivered
	f.BoolVar(&o.noAttempt, "no-attempt", false, "queue only")
	f.StringVar(&o.messageType, "type", config.ProfileText, "message `TYPE`")
	f.StringArrayVar(&o.set, "set", nil, "member of the message, as `NAME=VALUE`; once for each")
	f.StringArrayVar(&o.setFiles, "set-file", nil, "member whose value is the text of a file, as `NAME=FILE`")
	f.StringVar(&o.body, "body", "", "message body as `JSON`, in place of TEXT")
	f.StringVar(&o.bodyFile, "body-file", "", "`FILE` with the message body as JSON, - for standard input")
	f.StringVar(&o.thread, "thread", "", "`THREAD` the message belongs to")
	a.CompleteOption(c, "thread", command.ThreadValues)
	f.StringVar(&o.requestID, "request-id", "", "your `KEY` for this message: the same key never queues a second one")
	return a.Leaf(c, 1, 2, []any{view.OutgoingResult{}}, func(ctx context.Context, args []string) error {
		return runSend(ctx, a, args, o)
	})
}

func runSend(ctx context.Context, a *command.Invocation, args []string, o sendOptions) error {
	if o.wait != "" && o.wait != core.StateRelayed && o.wait != core.StateDelivered {
		return apperr.Usagef("--wait is relayed or delivered, not %q", o.wait)
	}
	if o.wait != "" && o.noAttempt {
		return apperr.Usagef("--wait and --no-attempt exclude each other")
	}
	id, known, err := a.Vocabulary()
	if err != nil {
		return err
	}
	a.WarnOfStrayRules(a.Config(), nil)
	o.known = known
	r := app.SendRequest{
		Type: o.messageType, ThreadID: o.thread, RequestID: o.requestID,
		ExactBody: o.body != "" || o.bodyFile != "", Connect: o.connect, QueueOnly: o.noAttempt,
	}
	if err := r.Complete(id, known); err != nil {
		return err
	}
	o.messageType = r.Type
	if r.Body, err = sendBody(a, args[1:], o); err != nil {
		return err
	}
	return a.WithPeer(ctx, a.OpenOnline, (*app.Session).ResolveOther, args[0], func(ctx context.Context, s *app.Session, peer string) error {
		r.To = peer
		out, err := s.Send(ctx, r)
		if err != nil {
			return err
		}
		if o.wait != "" {
			out, err = s.Wait(ctx, out, o.wait)
		}
		return cmp.Or(a.Print(view.NewOutgoingResult(out)), err)
	})
}

// sendBody returns the body of the message from whichever place gives one.
func sendBody(a *command.Invocation, text []string, o sendOptions) (wire.Value, error) {
	given := 0
	sets := len(o.set)+len(o.setFiles) > 0
	for _, is := range []bool{len(text) > 0, o.body != "", o.bodyFile != "", sets} {
		if is {
			given++
		}
	}
	if given > 1 {
		return wire.Value{}, apperr.Usagef("TEXT, --body, --body-file and --set exclude each other")
	}
	switch {
	case o.body != "":
		return app.ParseBody("--body", []byte(o.body))
	case o.bodyFile != "":
		data, err := a.ReadArg(o.bodyFile, wire.MaxPlaintextBytes, fault.InvalidBody)
		if err != nil {
			return wire.Value{}, err
		}
		return app.ParseBody("--body-file", data)
	case sets || len(text) == 0 && o.messageType != config.ProfileText:
		return memberBody(a, o)
	case o.messageType != config.ProfileText:
		return wire.Value{}, apperr.Usagef("a message of type %s has no TEXT: give --set, --body or --body-file", o.messageType)
	case len(text) > 0 && text[0] != "-":
		return app.TextBody(text[0])
	case len(text) == 0 && a.IO.InTTY:
		return wire.Value{}, apperr.Usagef("what is the message? Give TEXT, or - for standard input")
	}
	if a.Options.Passphrase.UsesStdin() {
		return wire.Value{}, apperr.Usagef("standard input cannot hold both the passphrase and the text")
	}
	data, err := io.ReadAll(io.LimitReader(a.IO.In, wire.MaxPlaintextBytes+1))
	if err != nil {
		return wire.Value{}, fault.Wrap(fault.StorageFailed, err)
	}
	if len(data) > wire.MaxPlaintextBytes {
		return wire.Value{}, apperr.Usagef("the text on standard input is larger than %d bytes", wire.MaxPlaintextBytes)
	}
	return app.TextBody(strings.TrimSuffix(string(data), "\n"))
}
