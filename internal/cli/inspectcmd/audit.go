package inspectcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

type auditOptions struct {
	since, event, peer, message string
	limit                       int
	follow, failEmpty           bool
}

// NewAuditCmd returns ace audit.
func NewAuditCmd(a *command.Invocation) *cobra.Command {
	var o auditOptions
	c := &cobra.Command{
		Use:   "audit [--since TIME] [--event PATTERN] [--peer PEER] [--message ID] [--limit N] [--follow]",
		Short: "Show the audit log",
		Long: `Show the audit log, newest entry last. It records decisions about peers, permits
and keys, and packets that were not accepted. It contains no message content,
names or notes. For a list of events, see: ace help audit-events

The peer of a dropped packet is the sender that the packet claims. It is not
verified.

The log keeps 90 days and 100,000 entries, unless [audit] in the configuration
sets other limits. When it is full, the oldest entries about packets are removed
first.

--follow prints new entries until you interrupt it. With --json, each entry is
then one line.`,
		Example: `  ace audit --since 1d --event 'pin.*'
  ace audit --peer bob --event 'permit.*' --json
  ace audit --follow`,
	}
	f := c.Flags()
	f.StringVar(&o.since, "since", "", "show entries since `TIME`: a duration such as 2h, a date or Unix seconds")
	f.StringVar(&o.event, "event", "", "show events that match `PATTERN`, such as 'pin.*'")
	f.StringVar(&o.peer, "peer", "", "show entries about `PEER`")
	f.StringVar(&o.message, "message", "", "show entries about the message with this `ID` or ID prefix")
	f.IntVar(&o.limit, "limit", 0, "show only the newest `N` entries; 0 shows all")
	f.BoolVar(&o.follow, "follow", false, "keep printing new entries")
	f.BoolVar(&o.failEmpty, "fail-empty", false, "exit with 3 if there are no entries")
	a.CompleteOption(c, "peer", command.PeerValues)
	a.CompleteOption(c, "event", eventValues)
	return a.Leaf(c, 0, 0, []any{auditList{}, auditEntry{}, command.ErrorEvent{}}, func(ctx context.Context, _ []string) error {
		return runAudit(ctx, a, o)
	})
}

func eventValues(*command.Invocation) (list []command.Offered) {
	for _, d := range audit.Events() {
		list = append(list, command.Offered{Value: string(d.Event), About: d.Meaning})
	}
	return list
}

// auditEntry is one entry of the log. Members that do not apply are null.
type auditEntry struct {
	Number    int64   `json:"number"` // position in the log
	At        int64   `json:"at"`
	Event     string  `json:"event"`
	Code      *string `json:"code"`
	Peer      *string `json:"peer"`
	PeerName  *string `json:"peer_name"`
	MessageID *string `json:"message_id"`
	PostID    string  `json:"post_id,omitempty"`
	Relay     *string `json:"relay"`
	KELSeq    *int64  `json:"kel_seq"`
	ExpiresAt *int64  `json:"expires_at"`
	Count     *int64  `json:"count"`
}

func newAuditEntry(e core.AuditEntry) auditEntry {
	return auditEntry{
		Number: e.Seq, At: e.At, Event: string(e.Event), Code: view.OrNull(e.Code), Peer: view.OrNull(e.Peer), PeerName: view.OrNull(e.PeerName),
		MessageID: view.OrNull(e.MessageID), PostID: e.PostID, Relay: view.OrNull(e.Relay), KELSeq: view.TimeOrNull(e.KELSeq), ExpiresAt: view.TimeOrNull(e.ExpiresAt), Count: view.TimeOrNull(e.Count),
	}
}

func (r auditEntry) Render(p *view.Page) {
	peer, message := "-", "-"
	if r.Peer != nil {
		peer = p.Peer(*r.Peer, r.PeerName)
	}
	if r.MessageID != nil {
		message = p.PostOrMessageID(r.PostID, *r.MessageID)
	}
	p.Row(p.Time(r.At), r.Event, termtext.Line(view.OrDash(r.Code)), peer, message, r.detail(p))
}

// detail returns the text of the last column.
func (r auditEntry) detail(p *view.Page) string {
	switch {
	case r.Relay != nil:
		return p.Quote(*r.Relay) // may be cut, so that the table fits a terminal
	case r.KELSeq != nil:
		return fmt.Sprintf("seq %d", *r.KELSeq)
	case r.ExpiresAt != nil && !p.TTY: // scripts read this column
		return "ends " + p.Time(*r.ExpiresAt)
	case r.ExpiresAt != nil:
		return "expires " + p.Time(*r.ExpiresAt)
	case r.Count != nil:
		return p.Number(*r.Count)
	}
	return "-"
}

type auditList []auditEntry

func (r auditList) Render(p *view.Page) {
	p.Head("WHEN", "EVENT", "CODE", "PEER", "MESSAGE", "DETAIL")
	for _, e := range r {
		e.Render(p)
	}
}

func runAudit(ctx context.Context, a *command.Invocation, o auditOptions) error {
	f, err := o.filter(a)
	if err != nil {
		return err
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	if o.peer != "" {
		if f.Peer, err = peers.Of(s).Resolve(ctx, o.peer); err != nil {
			return err
		}
	}
	if o.follow {
		return followAudit(ctx, a, s, f)
	}
	entries, err := s.Endpoint().Audit(ctx, f)
	if err != nil {
		return err
	}
	result := auditList{}
	for _, e := range entries {
		result = append(result, newAuditEntry(e))
	}
	return a.PrintList(result, len(result), o.failEmpty)
}

// filter converts the flags to a filter. The caller resolves --peer.
func (o auditOptions) filter(a *command.Invocation) (f core.AuditFilter, err error) {
	f.MessageID, f.Limit = userinput.MessageID(o.message), o.limit
	if o.limit < 0 {
		return f, apperr.Usagef("--limit must not be negative")
	}
	if o.follow && o.failEmpty {
		return f, apperr.Usagef("--follow and --fail-empty cannot be used together")
	}
	if o.event != "" {
		if f.Events = audit.Match(userinput.Word(o.event)); len(f.Events) == 0 {
			return f, unknownEvent(o.event)
		}
	}
	f.Since, err = a.Since("--since", o.since)
	return f, err
}

func unknownEvent(pattern string) error {
	var names []string
	for _, d := range audit.Events() {
		names = append(names, string(d.Event))
	}
	err := apperr.Usagef("--event: no event matches %q", pattern)
	if near := config.Nearest(pattern, names); near != "" {
		return apperr.SetHint(err, "did you mean %s?", near)
	}
	return apperr.SetHint(err, "* matches any characters, as in 'pin.*'; to list the events, run: ace help audit-events")
}

// followAudit prints entries as they come, until a signal or --timeout ends it.
func followAudit(ctx context.Context, a *command.Invocation, s *app.Session, f core.AuditFilter) error {
	ctx, cancel := a.GivenDeadline(ctx)
	defer cancel()
	changes := s.AuditChanges(ctx)
	for {
		entries, err := s.Endpoint().Audit(ctx, f)
		for _, e := range entries {
			f.After = e.Seq
			if err := a.Print(newAuditEntry(e)); err != nil {
				return err
			}
		}
		f.Limit = 0
		if err != nil && ctx.Err() == nil {
			return a.StreamError(err)
		}
		if _, open := <-changes; !open {
			return endOfFollow(ctx, a)
		}
	}
}

// endOfFollow treats a signal and --timeout as a normal end of the stream.
func endOfFollow(ctx context.Context, a *command.Invocation) error {
	var s *apperr.StatusError
	cause := context.Cause(ctx)
	if errors.Is(cause, apperr.ErrDeadline) || errors.As(cause, &s) && s.Code == apperr.CodeInterrupted {
		return command.ErrDrained
	}
	return a.StreamError(cause)
}

// WriteAuditEvents writes the help topic that lists the audit events.
func WriteAuditEvents(w io.Writer, _ *cobra.Command) {
	fmt.Fprintf(w, "The audit log records your decisions and the packets that ace did not accept.\nTo read it, run: ace audit\n")
	for _, d := range audit.Events() {
		fmt.Fprintf(w, "\n  %s\n%s\n", d.Event, view.Hang("      ", d.Meaning, command.HelpWidth))
	}
}
