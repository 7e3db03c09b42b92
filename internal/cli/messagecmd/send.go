package messagecmd

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

type sendOptions struct {
	known              config.Vocabulary
	connect, noAttempt bool
	wait               string // "", relayed or delivered
	messageType        string
	body, bodyFile     string
	set, setFiles      []string
	thread, requestID  string
	expire, validFor   time.Duration
	given              func(flag string) bool
	batch              string
	lines              bool
	to, files          []string
	name               string
	text               command.TextOptions
}

const noAttemptUsage = "queue the message without contacting a relay"

// NewSendCmd returns ace send.
func NewSendCmd(a *command.Invocation) *cobra.Command {
	var o sendOptions
	c := &cobra.Command{
		Use:               "send PEER [TEXT] [flags]",
		ValidArgsFunction: a.Complete(1, command.RecipientValues),
		Short:             "Send a message",
		Long: `Save a message in the outbox and try once to pass it to the recipient's relay.
If that fails, ace pull and ace listen retry it. Exit status 0 means that the
message is saved. With --wait, it means that the recipient has confirmed it.
At most once an hour, the command also does the work of ace maintain.

If TEXT is "-" or missing, the text is read from standard input, without its
final line break. Put "--" before a text that starts with "-". For logs and
program output, see --replace-invalid and --strip-color.

Other message types have fields instead of TEXT. Give --set NAME=VALUE for each,
with a dot for a nested field: --set settlement.method=stripe-link. Official
types have short names, such as rfq for ace:commerce:rfq:1.

An rfq starts a commerce thread, and a task.invite a task. Later messages need
--thread, and refer to the message they answer automatically. The command prints
the terms that it agrees to. If they replaced earlier ones, or have expired, it
asks on a terminal, and warns in a script.

If your policy requires approval (see ace help config), the message stays on
this machine until you run ace outbox approve.

With --valid-for, the recipient rejects a message that arrives too late, and
starts no handler for one that has expired in its inbox. The command warns if
the recipient's program is not known to do that. --expire only stops retries.

With --request-id, repeating the command does not queue a second message. It
prints the current state of the first one.

--file sends a file of up to 4 GiB as one message, or a folder as a tar archive.
The command uploads it once for all recipients who use your relay. If it cannot
hand over all of the file, the state stays queued, and the rest follows
with --wait, ace listen, ace tui or ace pull. --timeout limits the time without
progress. See ace file.

A folder leaves out files with ace's keys, backups, stores and tokens. A file or
text with such a secret needs your confirmation, or --yes. Agents and handlers
cannot send one.

--to replaces PEER and can be repeated. Each recipient gets its own message and
result line, and one failure does not stop the others. A name under [lists] in
the configuration stands for its members.

PEER+NAME addresses one of the peer's agents, and +NAME one of your own. See
ace agent --help.

PEER can be a room. The text or file is then one post, which every member gets.
The result has each member's state, and --wait waits for all members. A post
wakes a member's agents only if it mentions them: @bob, @bob+backend or @all.

--lines makes a message of each line of standard input. --batch reads one JSON
object per line, with "to", either "text" or "type" and "body", and optionally
"thread_id", "request_id" and "valid_for". PEER, --type, --thread and
--valid-for are then optional defaults, and --request-id KEY gives line N the
key KEY:N. Both work on an endless pipe, and --timeout applies to each message.
Blank lines are skipped.
Every other line gets one result, in input order. A failed line does not stop
the command, and the most severe failure sets the exit status.`,
		Example: `  ace send @bob@relay.example "hello"
  ace send bob --file report.pdf "the numbers" --wait
  tar c logs | ace send bob --file - --name logs.tar
  ace send --to bob --to carol "disk full"
  ace send bob --type rfq --set need="a logo" --set maxPrice=100
  ace send bob --type accept --thread 3f1c2a90
  ace send --connect @bob@relay.example "hello" --wait --timeout 60s
  uptime | ace send bob --request-id "$(date +%F)"
  tail -f errors.log | ace send oncall --lines
  echo '{"to":"bob","text":"hello"}' | ace send --batch - --wait --json`,
	}
	f := c.Flags()
	f.BoolVar(&o.connect, "connect", false, "if necessary, request contact first and wait for the answer")
	f.StringVar(&o.wait, "wait", "", "wait until the message is in `STATE`: delivered (default) or relayed")
	f.Lookup("wait").NoOptDefVal = core.StateDelivered
	f.BoolVar(&o.noAttempt, "no-attempt", false, noAttemptUsage)
	f.StringVar(&o.messageType, "type", config.ProfileText, "message `TYPE`")
	f.StringArrayVar(&o.set, "set", nil, "set a field, as `NAME=VALUE` (repeatable)")
	f.StringArrayVar(&o.setFiles, "set-file", nil, "set a field to the text of a file, as `NAME=FILE` (repeatable)")
	f.StringVar(&o.body, "body", "", "the whole message body as `JSON`")
	f.StringVar(&o.bodyFile, "body-file", "", "read the JSON body from `FILE`, or - for standard input")
	f.StringVar(&o.thread, "thread", "", "ID of the `THREAD` to send in")
	a.CompleteOption(c, "thread", command.ThreadValues)
	a.CompleteOption(c, "type", command.TypeValues)
	command.DurationVar(f, &o.expire, "expire", 0, "stop retrying after this `DURATION`, at most 90d for texts and files and 7d for other types (default: outbox.expire or 7d); a relayed message may still arrive")
	command.ValidForVar(f, &o.validFor)
	o.given = f.Changed
	f.StringVar(&o.requestID, "request-id", "", "idempotency `KEY`: the same key never queues a second message")
	f.StringVar(&o.batch, "batch", "", "send one message per JSON line of `FILE`, or - for standard input")
	f.BoolVar(&o.lines, "lines", false, "send each line of standard input as a text message")
	f.StringSliceVar(&o.to, "to", nil, "send to `PEER`, a room or a configured list (repeatable)")
	f.StringArrayVar(&o.files, "file", nil, "send `FILE`, a folder, or - for standard input (repeatable); TEXT is the caption")
	f.StringVar(&o.name, "name", "", "the `NAME` that the recipient sees for --file")
	command.NoEnv(f, "to", "file", "name")
	a.CompleteOption(c, "to", command.RecipientValues)
	o.text.AddTo(f)
	a.Leaf(c, 1, 2, []any{sendResult{}}, func(ctx context.Context, args []string) error {
		return runSend(a.AskAboutSecrets(ctx), a, args, o)
	})
	a.Variant(c, []string{"batch", "lines"}, 0, 2, []any{lineResult{}, command.LineError{}}, func(ctx context.Context, args []string) error {
		return runSendBatch(a.NeedYesForSecrets(ctx), a, args, o)
	})
	return a.Variant(c, []string{"to", "file", "name"}, 0, -1, []any{deliveryResult{}, deliveryError{}}, func(ctx context.Context, args []string) error {
		err := runSendMany(a.AskAboutSecrets(ctx), a, args, o)
		_, meant := apperr.Suggestions(err)
		if hint := a.GlobHint(); hint != "" && len(meant) == 0 && errors.Is(err, fault.UnknownPeer) {
			return apperr.SetHint(err, "%s", hint) // a file may have taken the place of PEER
		}
		return err
	})
}

// checkCommon validates and normalises the flags that all forms of ace send share.
func (o *sendOptions) checkCommon() (err error) {
	if o.wait != "" {
		if o.wait, err = userinput.Enum("--wait", o.wait, core.StateRelayed, core.StateDelivered); err != nil {
			return app.AsUsage(err)
		}
	}
	if o.expire == 0 && o.given("expire") { // 0 would select the default of 7 days
		return apperr.Usagef("--expire must be at least 1s")
	}
	if o.wait != "" && o.noAttempt {
		return apperr.Usagef("--wait cannot be combined with --no-attempt")
	}
	if id := userinput.MessageID(o.thread); wire.IsMessageID(id) && !wire.IsThreadID(o.thread) {
		o.thread = id // pasted with its line ending
	}
	return nil
}

// request checks the flags and reads the body. A file's message gets its body later.
func (o *sendOptions) request(a *command.Invocation, text []string) (r send.Request, err error) {
	if err := o.checkCommon(); err != nil {
		return r, err
	}
	if a.RefuseValueAsText(text, "--wait", core.StateRelayed, core.StateDelivered) != nil {
		a.Warn("%q after --wait is the text of the message; to wait for that state, write --wait=%[1]s", text[0])
	}
	id, known, err := a.Vocabulary()
	if err != nil {
		return r, err
	}
	a.WarnOfStrayRules(a.Config(), nil)
	o.known = known
	r = send.Request{
		Type: o.messageType, ThreadID: o.thread, RequestID: o.requestID, Expire: o.expire, ValidFor: o.validFor,
		ExactBody: o.body != "" || o.bodyFile != "", Connect: o.connect, QueueOnly: o.noAttempt,
		Awaited: o.wait != "",
	}
	if err := r.Complete(id, known); err != nil || len(o.files) > 0 {
		return r, err
	}
	o.messageType = r.Type
	if r.Type == file.ID {
		return r, apperr.SetHint(apperr.Usagef("a file's message needs its content"), "use --file FILE instead of --type")
	}
	r.Body, err = sendBody(a, text, *o)
	return r, err
}

func runSend(ctx context.Context, a *command.Invocation, args []string, o sendOptions) error {
	if _, isList := a.Config().Lists[args[0]]; isList {
		o.to = args[:1]
		return runSendMany(ctx, a, args[1:], o)
	}
	r, err := o.request(a, args[1:])
	if err != nil {
		return err
	}
	return a.WithPeer(ctx, a.OpenOnline, (*peers.Service).ResolveRecipient, args[0], func(ctx context.Context, s *app.Session, peer string) (err error) {
		r.To = peer
		a.WarnOfKey(s.KeyEnds())
		if len(args) > 1 {
			warnOfPeerAsText(ctx, a, s, args[1])
		}
		if r.ThreadID, err = send.New(s).ResolveThread(ctx, peer, r.ThreadID); err != nil {
			return err
		}
		out, err := send.New(s).Send(ctx, r)
		if err != nil {
			return explainMissingFields(err, r)
		}
		if o.wait != "" {
			out, err = send.New(s).Wait(ctx, out, o.wait)
		}
		printErr := a.Print(newSendResult(ctx, s, out))
		return cmp.Or(printErr, err)
	})
}

// sendBody returns the body from the text argument, the flags or standard input.
func sendBody(a *command.Invocation, text []string, o sendOptions) (wire.Value, error) {
	given := 0
	sets := len(o.set)+len(o.setFiles) > 0
	for _, is := range []bool{len(text) > 0, o.body != "", o.bodyFile != "", sets} {
		if is {
			given++
		}
	}
	if given > 1 {
		return wire.Value{}, apperr.Usagef("give only one of TEXT, --set, --body and --body-file")
	}
	switch {
	case (o.body != "" || o.bodyFile != "") && o.text != command.TextOptions{}:
		return wire.Value{}, apperr.Usagef("--replace-invalid and --strip-color apply to TEXT and --set, not to a JSON body")
	case o.body != "":
		return parseBody(a, "--body", []byte(o.body))
	case o.bodyFile != "":
		data, err := a.ReadArg(o.bodyFile, wire.MaxPlaintextBytes, fault.InvalidBody)
		if err != nil {
			return wire.Value{}, err
		}
		return parseBody(a, sourceName(o.bodyFile), data)
	case sets || len(text) == 0 && o.messageType != config.ProfileText:
		return memberBody(a, o)
	case o.messageType != config.ProfileText:
		return wire.Value{}, apperr.SetHint(apperr.Usagef("a message of type %s has fields, not TEXT", config.ShortType(o.messageType)), "give each field as --set NAME=VALUE, or the whole body with --body or --body-file")
	}
	return readText(a, text, o.text)
}

// sourceName names a file argument in an error.
func sourceName(file string) string {
	if file == "-" {
		return "standard input"
	}
	return file
}
