package messagecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// deliveryResult is the result for one recipient and file that is in the outbox. Error
// says why --wait failed for it.
type deliveryResult struct {
	view.OutgoingResult
	deliveryError
	// Unsent is true while the rest of the file needs a running ace.
	Unsent bool `json:"unsent"`

	only bool // the command has no other result
}

// deliveryError is the result for a recipient and file for which nothing was queued.
type deliveryError struct {
	Recipient string         `json:"recipient"` // as typed, or as the list has it
	File      *string        `json:"file"`      // null for a text
	Error     *apperr.Report `json:"error"`
}

func (r deliveryResult) Render(p *view.Page) {
	why, name := termtext.Line(r.Why()), termtext.Line(view.OrDash(r.File))
	if !p.TTY && r.only && len(r.Members) > 0 { // a row cannot name the members of a room
		r.OutgoingResult.Render(p)
		return
	}
	if !p.TTY {
		p.Row(r.Recipient, r.State, r.MessageID, r.To, why, name)
		return
	}
	line := fmt.Sprintf("%s %s to %s", r.State, p.PostOrMessageID(r.PostID, r.MessageID), r.Addressee(p))
	if r.File != nil {
		line += ": " + name
	}
	if why != "-" {
		line += " (" + r.WhyInWords() + ")"
	}
	p.Line("%s", line)
	for _, line := range r.Mentions.Lines() {
		p.Line("%s", line)
	}
}

func (r deliveryError) Render(p *view.Page) {
	if !p.TTY { // a terminal has shown the error
		p.Row(termtext.Line(r.Recipient), "failed", "-", "-", r.Error.Code, termtext.Line(view.OrDash(r.File)))
	}
}

// runSendMany runs ace send with --to, --file or the name of a list.
func runSendMany(ctx context.Context, a *command.Invocation, args []string, o sendOptions) error {
	fan := send.FanOut{Recipients: o.to}
	if len(o.to) == 0 && len(args) > 0 {
		fan.Recipients, args = args[:1], args[1:]
	}
	if err := o.checkMany(a, fan.Recipients, args); err != nil {
		return err
	}
	request, err := o.request(a, args)
	if err != nil {
		return err
	}
	sources, err := a.Sources(ctx, o.files, o.name, args, o.text)
	if err != nil {
		return err
	}
	s, err := a.OpenOnline(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	a.WarnOfKey(s.KeyEnds())
	if len(args) > 0 {
		warnOfPeerAsText(ctx, a, s, args[0])
	}
	progress := a.StartProgress("sending")
	defer progress.Stop()
	for i, source := range sources {
		r := request
		if len(sources) > 1 && r.RequestID != "" {
			r.RequestID += ":" + strconv.Itoa(i+1)
		}
		if r.File, err = a.Stage(ctx, s, source, progress); err != nil {
			return err
		}
		defer r.File.Close()
		fan.Requests = append(fan.Requests, r)
	}
	if len(sources) == 0 {
		fan.Requests = []send.Request{request}
	}
	progress.Set("sending")
	fan.Wait, fan.OnProgress = o.wait, progress.Transfer()
	deliveries, err := send.New(s).ToAll(ctx, fan)
	if progress.Stop(); err != nil {
		return err
	}
	return printDeliveries(context.WithoutCancel(ctx), a, s, deliveries, sources, len(o.to) == 0 && len(deliveries) == 1)
}

func (o *sendOptions) checkMany(a *command.Invocation, recipients, text []string) error {
	stdin := slices.Index(o.files, "-")
	switch {
	case o.lines || o.batch != "":
		return apperr.Usagef("--to and --file cannot be combined with --batch or --lines")
	case len(recipients) == 0:
		return apperr.SetHint(apperr.Usagef("the recipient is missing"), "usage: ace send PEER --file FILE [TEXT]")
	case len(text) > 1:
		hint := cmp.Or(a.GlobHint(), "repeat --to for each recipient and --file for each file, and put the text in quotes")
		return apperr.SetHint(apperr.Usagef("unexpected argument %q", text[1]), "%s", hint)
	case o.name != "" && len(o.files) != 1:
		return apperr.Usagef("--name needs exactly one --file")
	case len(o.files) > 0 && (o.given("type") || o.body != "" || o.bodyFile != "" || len(o.set)+len(o.setFiles) > 0):
		return apperr.Usagef("--file cannot be combined with --type, --set, --body or --body-file; TEXT is its caption")
	case stdin >= 0 && (slices.Contains(o.files[stdin+1:], "-") || slices.Contains(text, "-") || a.Options.Passphrase.UsesStdin()):
		return apperr.Usagef("standard input can supply only one of a file, the caption and the passphrase")
	}
	if len(o.files) > 0 {
		o.messageType = file.ID
	}
	return nil
}

// printDeliveries prints one result for each delivery. A single one fails like a text.
func printDeliveries(ctx context.Context, a *command.Invocation, s *app.Session, all []send.Delivery, sources []command.Source, single bool) error {
	failures := command.Batch{Invocation: a}
	unsent := false
	for _, d := range all {
		if single && d.Outgoing.MessageID == "" {
			return d.Err
		}
		head := deliveryError{Recipient: d.Recipient}
		subject := d.Recipient
		if len(sources) > 0 {
			head.File = &sources[d.Request].Name
			subject += ", " + *head.File
		}
		switch {
		case d.Err != nil && single:
			head.Error = new(apperr.NewReport(d.Err, a.Options.Command))
		case d.Err != nil:
			head.Error = failures.Report(termtext.Line(subject), d.Err)
		}
		var result view.Result = head
		if d.Outgoing.MessageID != "" {
			r := deliveryResult{send.New(s).Result(ctx, d.Outgoing), head, files.Of(s).HasUnsentParts(ctx, d.Outgoing), single}
			result, unsent = r, unsent || r.Unsent && d.Err == nil && r.State != core.StatePendingApproval
		}
		if err := a.Print(result); err != nil {
			return err
		}
	}
	if unsent {
		a.SayUnsent()
	}
	if single {
		return all[0].Err
	}
	return failures.End()
}

// warnOfPeerAsText warns if the text is the name of a contact, as in "ace send bob carol".
func warnOfPeerAsText(ctx context.Context, a *command.Invocation, s *app.Session, text string) {
	if len(text) < 256 && peers.Of(s).IsPetname(ctx, text) {
		a.Warn("%q is the text of the message; to write to that contact too, name each recipient with --to", text)
	}
}
