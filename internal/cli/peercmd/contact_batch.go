package peercmd

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// withAcceptBatch adds --batch to ace contact accept.
func withAcceptBatch(a *command.Invocation, c *cobra.Command) *cobra.Command {
	var file string
	c.Flags().StringVar(&file, "batch", "", "accept the requests listed in `FILE`, or - for standard input")
	c.Long = `Accept a contact request, so that you and the peer can send to each other.

With --batch, give no PEER. Each input line is a peer, a JSON object with "from"
and an optional "name", or a list of those. The output of ace contact requests
is valid input. Each request gets one result with its line number. A failure
does not stop the command, and the most severe one sets the exit status.`
	c.Example = `  ace contact accept 3f1c2a90b7d4 --name bob
  ace contact requests --json | ./policy | ace contact accept --batch -`
	return a.Variant(c, []string{"batch"}, 0, 0, []any{acceptedLine{}, command.LineError{}}, func(ctx context.Context, _ []string) error {
		if c.Flags().Changed("name") {
			return apperr.SetHint(apperr.Usagef("--name cannot be combined with --batch"), `give each line a "name" member`)
		}
		return runAcceptBatch(ctx, a, file)
	})
}

// acceptedLine is a request that ace contact accept --batch has accepted.
type acceptedLine struct {
	Line int `json:"line"`
	view.ContactResult
}

func (r acceptedLine) Render(p *view.Page) {
	if p.TTY {
		p.Line("line %d: %s %s", r.Line, r.State, p.Peer(r.ACEID, r.PeerName))
		return
	}
	p.Row(strconv.Itoa(r.Line), r.State, r.ACEID, view.OrDash(r.PeerName), "-")
}

func runAcceptBatch(ctx context.Context, a *command.Invocation, file string) error {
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
	defer s.UpkeepAroundSend(ctx)()
	progress := input.StartProgress("accepting")
	defer progress.Stop()
	for done := 0; ; {
		lines, err := input.Next(ctx, 1)
		if err != nil {
			return input.End(err)
		}
		number := lines[0].Number
		for _, r := range parseRequesters(lines[0]) {
			var result view.Result
			if c, err := r.accept(ctx, a, s); err == nil {
				result = acceptedLine{number, c}
			} else if ctx.Err() == nil {
				result = command.LineError{Line: number, Error: input.Fail(number, err)}
			} else {
				return err
			}
			if err := a.Print(result); err != nil {
				return err
			}
			done++
			progress.Set("accepting: %s done", view.Count(done, "request"))
		}
	}
}

// requester is one request to accept, or the reason why it could not be read.
type requester struct {
	from, name string
	err        error
}

func (r requester) accept(ctx context.Context, a *command.Invocation, s *app.Session) (view.ContactResult, error) {
	if r.err != nil {
		return view.ContactResult{}, r.err
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	from, err := peers.Of(s).ResolveRequester(ctx, r.from)
	if err != nil {
		return view.ContactResult{}, command.CauseOf(ctx, err)
	}
	c, err := acceptAndName(ctx, a, s, from, r.name, func(_ context.Context, question string) error {
		return command.Declined("confirmation needed: "+question, "accept this request separately: "+s.Command("contact accept "+from))
	})
	return view.NewContactResult(c), command.CauseOf(ctx, err)
}

// parseRequesters returns the requests that a line names.
func parseRequesters(line userinput.Line) (list []requester) {
	if line.Err != nil {
		return []requester{{err: line.Err}}
	}
	if text := strings.TrimSpace(string(line.Text)); !strings.ContainsAny(text[:1], `{["`) {
		from, _, _ := strings.Cut(text, "\t") // the first column of ace contact requests
		return []requester{{from: from}}
	}
	v, err := command.ParseLine(line.Text)
	if err != nil {
		return []requester{{err: err}}
	}
	if v.Kind() != wire.Array {
		return []requester{requesterOf(v)}
	}
	for _, item := range v.Items() {
		list = append(list, requesterOf(item))
	}
	return list
}

// requesterOf reads a peer or a request. Unknown members are errors, so that a line
// such as {"from":…,"accept":false} admits nobody.
func requesterOf(v wire.Value) (r requester) {
	if from, ok := v.AsString(); ok {
		return requester{from: from}
	}
	known := append(view.FieldNames([]any{view.RequestResult{}}), "name")
	r.err = command.LineMembers(v, known, map[string]*string{"from": &r.from, "name": &r.name})
	if r.err == nil && r.from == "" {
		r.err = apperr.Usagef(`"from" is missing`)
	}
	return r
}
