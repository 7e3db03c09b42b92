package messagecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/ask"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

type askOptions struct {
	thread, requestID string
	files             []string
	name              string
	text              command.TextOptions
	validFor          time.Duration
}

// NewAskCmd returns ace ask.
func NewAskCmd(a *command.Invocation) *cobra.Command {
	var o askOptions
	c := &cobra.Command{
		Use:               "ask PEER [TEXT] [flags]",
		ValidArgsFunction: a.Complete(1, command.RecipientValues),
		Short:             "Ask a question and print the answer",
		Long: `Queue a question in a thread of its own, wait for the peer's first message in
that thread, print it and mark it as handled. The peer answers with ace reply.
For a room, the answer is the first reply to the post, public or private.
A question to a room wakes no agent or handler unless its text mentions a
member, as in @bob or @bob+backend, or everybody with @all.
If the other side writes without replying to the question, the command says so
on standard error and keeps waiting.
Without TEXT, or with "-", the question is read from standard input.

Standard output has only the answer, with control characters escaped; --json has
the exact text. An answer of another type is printed as JSON. For a file, the
command prints its description and leaves it unhandled for ace file save.

Without an answer after --timeout (default 30s, 0 for no limit), the command
exits with 22. The question stays open, and ace wait answer waits again. So does
the same command with the same --request-id. The exit status is 14 if the peer
rejects the question, and 15 if it expires. If your policy holds the question
for approval, the command says so and keeps waiting.`,
		Example: `  ace ask bob "Which port does staging use?"
  ace ask team "@bob Is the build green?"
  git diff | ace ask reviewer --timeout 10m
  ace ask bob --file plan.pdf "Any objections?" --request-id plan-1`,
	}
	f := c.Flags()
	f.StringVar(&o.thread, "thread", "", "follow up on the question in `THREAD`")
	a.CompleteOption(c, "thread", command.ThreadValues)
	f.StringVar(&o.requestID, "request-id", "", "idempotency `KEY`: the same key never queues a second question")
	f.StringArrayVar(&o.files, "file", nil, "ask about `FILE`, a folder, or - for standard input; TEXT is the caption")
	f.StringVar(&o.name, "name", "", "the `NAME` that the recipient sees for --file")
	command.NoEnv(f, "file", "name")
	command.ValidForVar(f, &o.validFor)
	o.text.AddTo(f)
	return a.Leaf(c, 1, 2, []any{view.MessageResult{}}, func(ctx context.Context, args []string) error {
		return runAsk(a.AskAboutSecrets(ctx), a, args[0], args[1:], o)
	})
}

// content returns the request for a text, or else the source of a file.
func (o askOptions) content(ctx context.Context, a *command.Invocation, text []string) (r send.Request, sources []command.Source, err error) {
	r = send.Request{Question: true, ThreadID: o.thread, RequestID: o.requestID, ValidFor: o.validFor}
	switch {
	case len(o.files) > 1:
		err = apperr.SetHint(apperr.Usagef("a question takes one --file"), "put the files in a folder and name the folder")
	case len(o.files) == 0 && o.name != "":
		err = apperr.Usagef("--name needs --file")
	case len(o.files) == 0:
		r.Body, err = a.TextBody(text, o.text)
	case o.files[0] == "-" && (slices.Contains(text, "-") || a.Options.Passphrase.UsesStdin()):
		err = apperr.Usagef("standard input can supply only one of a file, the caption and the passphrase")
	default:
		sources, err = a.Sources(ctx, o.files, o.name, text, o.text)
	}
	return r, sources, err
}

func runAsk(ctx context.Context, a *command.Invocation, to string, text []string, o askOptions) error {
	r, sources, err := o.content(ctx, a, text)
	if err != nil {
		return err
	}
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	a.WarnOfKey(s.KeyEnds())
	if len(sources) > 0 { // reading the file does not count towards --timeout
		progress := a.StartProgress("sending")
		r.File, err = a.Stage(ctx, s, sources[0], progress)
		if progress.Stop(); err != nil {
			return err
		}
		defer r.File.Close()
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if r.To, err = peers.Of(s).ResolveRecipient(ctx, to); err != nil {
		return err
	}
	sender := send.New(s)
	if r.ThreadID, err = sender.ResolveThread(ctx, r.To, r.ThreadID); err != nil {
		return err
	}
	out, err := sender.Send(ctx, r)
	if err != nil {
		return err
	}
	if ask.WakesNobody(ctx, s, out) {
		a.Warn("%s", ask.MentionAdvice)
	}
	return printAnswer(ctx, a, s, out)
}

func newWaitAnswerCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "answer MESSAGE_ID",
		Short: "Wait for the answer to an outgoing message",
		Long: `Wait for the peer's first reply to a question or any other outgoing message, and
print it as ace ask does. The reply may have arrived or been handled already.
The first 8 characters of the message ID are enough.`,
		Example:           "  ace wait answer 3f2a9c1e --timeout 10m",
		ValidArgsFunction: a.Complete(1, command.SentValues),
	}
	return a.Leaf(c, 1, 1, []any{view.MessageResult{}}, func(ctx context.Context, args []string) error {
		s, err := a.OpenOnline(ctx)
		if err != nil {
			return err
		}
		defer s.Close()
		out, err := send.New(s).Outgoing(ctx, args[0])
		if err != nil {
			return err
		}
		ctx, cancel := a.Deadline(ctx)
		defer cancel()
		return printAnswer(ctx, a, s, out)
	})
}

// printAnswer waits for the answer to a message, prints it and accepts it.
func printAnswer(ctx context.Context, a *command.Invocation, s *app.Session, copies ...core.Outgoing) error {
	q, err := ask.Track(ctx, s, copies...)
	if err != nil {
		return err
	}
	defer q.Reserve(ctx)()
	if copies[0].State == core.StatePendingApproval {
		a.Warn("%s", s.Reader().Render(q.Progress(ctx)))
	}
	q.OnMeanwhile = func(m mailbox.Message) {
		a.Warn("%s wrote meanwhile without replying to the question, and may have answered it that way: %s", termtext.Line(m.AuthorName()), s.Command("read "+m.MessageID))
	}
	answer, err := q.Wait(ctx)
	if errors.Is(err, apperr.ErrDeadline) {
		err = &apperr.StatusError{Status: apperr.ExitDeadline, Code: apperr.CodeDeadline, Err: fmt.Errorf("no answer within %s", a.Options.Timeout)}
	}
	if err != nil && ctx.Err() != nil && q.IsOpen() { // a timeout or a signal
		return apperr.SetHint(err, "%s", noAnswerHint(ctx, s, q))
	}
	if err != nil {
		return err
	}
	if room.IsWhole(copies[0]) {
		sayWhoAnswered(a, answer)
	}
	if err := writeAnswer(a, answer); err != nil {
		return err
	}
	if _, err := q.Accept(ctx, answer); err != nil { // the caller has its answer
		a.Warn("the answer is not marked as handled: %v; run ace ack %s", err, answer.MessageID)
	}
	return nil
}

// sayWhoAnswered names the member who has answered a post.
func sayWhoAnswered(a *command.Invocation, answer mailbox.Message) {
	m, where := answer.Received(), "privately"
	if _, isPost := room.ParsePost(m.Type, m.ThreadID); isPost {
		where = "in the room"
	}
	a.Say("%s has answered %s", termtext.Line(cmp.Or(m.PeerName, view.ShortID(m.From))), where)
}

func writeAnswer(a *command.Invocation, answer mailbox.Message) error {
	result := view.NewReceivedResult(answer)
	if a.Flags.JSON {
		return a.PrintJSON(result)
	}

	result.SayAge(a.NewPage(nil))
	switch answer.Type {
	case config.ProfileText:
	case file.ID:
		a.Say("the answer is a file; to save it: ace file save %s", answer.MessageID)
	default:
		a.Say("the answer has the type %s", termtext.Line(answer.Type))
	}
	_, err := io.WriteString(a.IO.Out, strings.TrimSuffix(termtext.Text(answer.Text()), "\n")+"\n")
	return err
}

// noAnswerHint says how far the question has come, and how to wait again.
func noAnswerHint(ctx context.Context, s *app.Session, q *ask.Question) string {
	out := q.Copies[0]
	hint := fmt.Sprintf("%s; to wait again: %s", s.Reader().Render(q.Progress(ctx)), s.Command("wait answer "+out.MessageID+" --timeout 10m"))
	if len(q.Meanwhile) > 0 {
		hint = fmt.Sprintf("the other side has written outside the question's thread (%s); %s", s.Command("read "+q.Meanwhile[0].MessageID), hint)
	}
	return hint
}
