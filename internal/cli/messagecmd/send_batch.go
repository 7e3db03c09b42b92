package messagecmd

import (
	"context"
	"errors"
	"strconv"
	"syscall"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// lineResult is the result of an input line that is in the outbox. Error says why
// --wait failed for it.
type lineResult struct {
	Line int `json:"line"`
	view.OutgoingResult
	Error *apperr.Report `json:"error"`
}

func (r lineResult) Render(p *view.Page) {
	why := termtext.Line(r.Why())
	switch {
	case !p.TTY:
		p.Row(strconv.Itoa(r.Line), r.State, r.MessageID, r.To, why)
	case why == "-":
		p.Line("line %d: %s %s to %s", r.Line, r.State, p.PostOrMessageID(r.PostID, r.MessageID), r.Addressee(p))
	default:
		p.Line("line %d: %s %s to %s: %s", r.Line, r.State, p.PostOrMessageID(r.PostID, r.MessageID), r.Addressee(p), r.WhyInWords())
	}
}

// runSendBatch runs ace send with --batch or --lines.
func runSendBatch(ctx context.Context, a *command.Invocation, args []string, o sendOptions) (err error) {
	if err := o.checkBatch(args); err != nil {
		return err
	}
	file, peer := o.batch, ""
	if o.lines {
		file = "-"
	}
	if len(args) > 0 {
		peer = args[0]
	}
	input, err := a.OpenLines(ctx, file)
	if err != nil {
		return err
	}
	defer input.Close()
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := checkBeforeReading(ctx, a, s, peer); err != nil {
		return err
	}
	a.WarnOfKey(s.KeyEnds())

	progress := input.StartProgress("sending")
	defer progress.Stop()
	done, failed := 0, 0
	last, err := send.New(s).Batch(ctx, send.Batch{
		Wait: o.wait, QueueOnly: o.noAttempt,
		Next: func(ctx context.Context, most int) (batch []send.BatchLine, err error) {
			lines, err := input.Next(ctx, most)
			for _, line := range lines {
				request, err := o.lineRequest(peer, line)
				if err == nil && !isText(request.Type) {
					warnOfRounding(a, "line "+strconv.Itoa(line.Number), line.Text)
				}
				batch = append(batch, send.BatchLine{Number: line.Number, Request: request, Err: err})
			}
			return batch, err
		},
		Report: func(r send.BatchResult) error {
			var report *apperr.Report
			if done++; r.Err != nil {
				failed++
				report = input.Fail(r.Number, r.Err)
			}
			progress.Set("sending: %s done, %d failed", view.Count(done, "line"), failed)
			if r.Outgoing.MessageID == "" {
				return a.Print(command.LineError{Line: r.Number, Error: report})
			}
			return a.Print(lineResult{r.Number, send.New(s).Result(ctx, r.Outgoing), report})
		},
	})
	if errors.Is(err, syscall.EPIPE) { // the exit status is 0, as for every closed pipe
		a.Warn("standard output was closed, so nothing after line %d was queued", last)
	}
	if err != nil && last > 0 {
		return apperr.DefaultHint(err, "nothing after line %d was queued; ace pull or ace listen retries queued messages", last)
	}
	return input.End(err)
}

// checkBatch validates the arguments and flags that accompany --batch or --lines.
func (o *sendOptions) checkBatch(args []string) error {
	switch {
	case o.lines && o.batch != "":
		return apperr.Usagef("give only one of --batch and --lines")
	case !o.lines && o.batch == "":
		return apperr.Usagef("--batch needs a FILE, or - for standard input")
	case len(args) > 1 || o.body != "" || o.bodyFile != "" || len(o.set)+len(o.setFiles) > 0:
		return apperr.Usagef("--batch and --lines take the content from their input, so TEXT, --set, --body and --body-file are not allowed")
	case o.lines && len(args) == 0:
		return apperr.SetHint(apperr.Usagef("--lines needs a recipient"), "use ace send PEER --lines")
	case o.lines && !isText(o.messageType):
		return apperr.SetHint(apperr.Usagef("--lines is for text messages only"), "use --batch for other types")
	}
	if err := o.checkCommon(); err != nil {
		return err
	}
	return (&send.Request{ThreadID: o.thread, Expire: o.expire, ValidFor: o.validFor}).Complete(nil, nil)
}

func isText(typed string) bool {
	name := userinput.Word(typed)
	return name == config.ProfileText || name == config.ShortType(config.ProfileText)
}

// checkBeforeReading finds mistakes that would fail every line, so that they do not
// consume the input.
func checkBeforeReading(ctx context.Context, a *command.Invocation, s *app.Session, peer string) error {
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if err := s.CheckPolicy(ctx); err != nil || peer == "" {
		return err
	}
	_, err := peers.Of(s).ResolveRecipient(ctx, peer)
	return err
}

// lineRequest returns the message of a line. The peer and the flags are its defaults.
func (o *sendOptions) lineRequest(peer string, line userinput.Line) (r send.Request, err error) {
	r = send.Request{
		To:       peer,
		Type:     o.messageType,
		ThreadID: o.thread,
		Expire:   o.expire,
		ValidFor: o.validFor,
		Connect:  o.connect,
	}
	if o.requestID != "" {
		r.RequestID = o.requestID + ":" + strconv.Itoa(line.Number)
	}
	switch {
	case line.Err != nil:
		return r, line.Err
	case o.lines:
		r.Body, err = o.text.Body(string(line.Text))
		return r, err
	}
	return o.parseBatchLine(line.Text, r)
}

// parseBatchLine sets the fields of r that a line of --batch gives.
func (o *sendOptions) parseBatchLine(line []byte, r send.Request) (send.Request, error) {
	if o.text.ReplaceInvalid {
		line = []byte(o.text.Clean(string(line)))
	}
	v, err := command.ParseLine(line)
	if err != nil {
		return r, err
	}
	var text, validFor string
	err = command.LineMembers(v, []string{"to", "text", "type", "body", "thread_id", "request_id", "valid_for"},
		map[string]*string{
			"to":         &r.To,
			"text":       &text,
			"type":       &r.Type,
			"thread_id":  &r.ThreadID,
			"request_id": &r.RequestID,
			"valid_for":  &validFor,
		})
	if err != nil {
		return r, err
	}

	if member, _ := v.Get("valid_for"); member.Kind() != wire.Null {
		r.ValidFor, err = send.ParseValidFor(validFor)
		if err != nil {
			return r, apperr.Usagef(`"valid_for" %v`, err)
		}
	}

	given, _ := v.Get("text")
	r.Body, _ = v.Get("body")
	hasText, hasBody := given.Kind() != wire.Null, r.Body.Kind() != wire.Null
	switch {
	case r.To == "":
		return r, apperr.SetHint(apperr.Usagef(`"to" is missing`), `a line looks like {"to":"bob","text":"hello"}`)
	case hasText == hasBody:
		return r, apperr.Usagef(`give exactly one of "text" and "body"`)
	case hasText && !isText(r.Type):
		return r, apperr.Usagef(`a message of type %.80q needs "body", not "text"`, r.Type)
	case r.ThreadID != "" && !wire.IsThreadID(r.ThreadID):
		return r, apperr.Usagef(`"thread_id" must be at most %d characters, without control characters`, wire.MaxThreadIDLength)
	case hasText:
		r.Body, err = o.text.Body(text)
	}
	return r, err
}
