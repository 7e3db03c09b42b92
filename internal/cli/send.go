package cli

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
)

type sendOptions struct {
	known              vocabulary
	connect, noAttempt bool
	wait               string // "", relayed or delivered
	messageType        string
	body, bodyFile     string
	set, setFiles      []string
	thread, requestID  string
}

func newSendCmd(a *app) *cobra.Command {
	var o sendOptions
	c := &cobra.Command{
		Use:               "send PEER [TEXT] [flags]",
		ValidArgsFunction: a.complete(1, peerValues),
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
	f.StringVar(&o.messageType, "type", profileText, "message `TYPE`")
	f.StringArrayVar(&o.set, "set", nil, "member of the message, as `NAME=VALUE`; once for each")
	f.StringArrayVar(&o.setFiles, "set-file", nil, "member whose value is the text of a file, as `NAME=FILE`")
	f.StringVar(&o.body, "body", "", "message body as `JSON`, in place of TEXT")
	f.StringVar(&o.bodyFile, "body-file", "", "`FILE` with the message body as JSON, - for standard input")
	f.StringVar(&o.thread, "thread", "", "`THREAD` the message belongs to")
	a.completeOption(c, "thread", threadValues)
	f.StringVar(&o.requestID, "request-id", "", "your `KEY` for this message: the same key never queues a second one")
	return a.leaf(c, 1, 2, []any{outgoingAnswer{}}, func(ctx context.Context, args []string) error {
		return runSend(ctx, a, args, o)
	})
}

func runSend(ctx context.Context, a *app, args []string, o sendOptions) error {
	if o.wait != "" && o.wait != core.StateRelayed && o.wait != core.StateDelivered {
		return usagef("--wait is relayed or delivered, not %q", o.wait)
	}
	if o.wait != "" && o.noAttempt {
		return usagef("--wait and --no-attempt exclude each other")
	}
	id, known, err := a.vocabulary()
	if err != nil {
		return err
	}
	a.warnOfStrayRules(a.Config(), nil)
	o.known = known
	r := SendRequest{
		Type: o.messageType, ThreadID: o.thread, RequestID: o.requestID,
		ExactBody: o.body != "" || o.bodyFile != "", Connect: o.connect, QueueOnly: o.noAttempt,
	}
	if err := r.Complete(id, known); err != nil {
		return err
	}
	o.messageType = r.Type
	if r.Body, err = a.sendBody(args[1:], o); err != nil {
		return err
	}
	return a.withPeer(ctx, a.open, (*session).other, args[0], func(ctx context.Context, s *session, peer string) error {
		r.To = peer
		out, err := s.sendNow(ctx, r)
		if err != nil {
			return err
		}
		if o.wait != "" {
			out, err = s.awaitOutgoing(ctx, out, o.wait)
		}
		return cmp.Or(a.print(newOutgoingAnswer(out)), err)
	})
}

// sendBody returns the body of the message from whichever place gives one.
func (a *app) sendBody(text []string, o sendOptions) (wire.Value, error) {
	given := 0
	sets := len(o.set)+len(o.setFiles) > 0
	for _, is := range []bool{len(text) > 0, o.body != "", o.bodyFile != "", sets} {
		if is {
			given++
		}
	}
	if given > 1 {
		return wire.Value{}, usagef("TEXT, --body, --body-file and --set exclude each other")
	}
	switch {
	case o.body != "":
		return parseBody("--body", []byte(o.body))
	case o.bodyFile != "":
		data, err := a.readArg(o.bodyFile, wire.MaxPlaintextBytes, fault.InvalidBody)
		if err != nil {
			return wire.Value{}, err
		}
		return parseBody("--body-file", data)
	case sets || len(text) == 0 && o.messageType != profileText:
		return a.memberBody(o)
	case o.messageType != profileText:
		return wire.Value{}, usagef("a message of type %s has no TEXT: give --set, --body or --body-file", o.messageType)
	case len(text) > 0 && text[0] != "-":
		return textBody(text[0])
	case len(text) == 0 && a.io.InTTY:
		return wire.Value{}, usagef("what is the message? Give TEXT, or - for standard input")
	}
	if a.Options.Passphrase.usesStdin() {
		return wire.Value{}, usagef("standard input cannot hold both the passphrase and the text")
	}
	data, err := io.ReadAll(io.LimitReader(a.io.In, wire.MaxPlaintextBytes+1))
	if err != nil {
		return wire.Value{}, fault.Wrap(fault.StorageFailed, err)
	}
	if len(data) > wire.MaxPlaintextBytes {
		return wire.Value{}, usagef("the text on standard input is larger than %d bytes", wire.MaxPlaintextBytes)
	}
	return textBody(strings.TrimSuffix(string(data), "\n"))
}
