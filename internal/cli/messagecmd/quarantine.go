package messagecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/internal/view"
)

func NewQuarantineCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "quarantine", Short: "Look into what has come and is not shown"},
		newQuarantineListCmd(a), newQuarantineShowCmd(a), newQuarantineReleaseCmd(a), newQuarantineDropCmd(a))
}

func newQuarantineListCmd(a *command.Invocation) *cobra.Command {
	var failEmpty bool
	c := &cobra.Command{
		Use:   "list [--fail-empty]",
		Short: "List what has come and is not shown",
		Long: `List what has come and is not shown: messages that your policy denies (ace help
config), and packets that were given up.

A message that your policy denies is delivered for its sender, who learns of no
policy. It is in no inbox and no stream until ace quarantine release puts it there.
Of more than 10,000 the oldest one goes of whom most are from, and ace audit tells.

A packet that cannot be processed for now is fetched again; after three times
without success it is kept here, so that those behind it get through. Of a "receipt"
only that is missing: no relay of the sender has taken it, and the message itself is
where it belongs, as in the inbox. The newest 100 of both are kept.`,
	}
	c.Flags().BoolVar(&failEmpty, "fail-empty", false, "exit with 3 when there is none")
	return a.Leaf(c, 0, 0, []any{quarantineList{}}, func(ctx context.Context, _ []string) error {
		return runQuarantineList(ctx, a, failEmpty)
	})
}

func newQuarantineShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{Use: "show NUMBER", Short: "Show one of them", Long: "Show one of them. A packet that was given up is shown as it came: encrypted, and\nwith nothing about it checked."}
	return a.Leaf(c, 1, 1, []any{quarantineDetail{}}, func(ctx context.Context, args []string) error {
		return runQuarantineShow(ctx, a, args[0])
	})
}

func newQuarantineReleaseCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "release NUMBER...",
		Short: "Put messages that your policy denied into the inbox",
		Long:  "Put messages that your policy denied into the inbox, as the last ones there. A\npacket that was given up cannot be released: it was never opened, or lacks its\nreceipt alone.",
	}
	return a.Leaf(c, 1, -1, []any{view.MessageResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		return runQuarantineRelease(ctx, a, args)
	})
}

func newQuarantineDropCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{Use: "drop NUMBER [--dry-run]", Short: "Remove one of them", Long: "Remove one of them. There is no other copy, here or at the relay."}
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 1, 1, []any{quarantineLine{}, quarantinePlan{}}, func(ctx context.Context, args []string) error {
		return runQuarantineDrop(ctx, a, args[0], dry)
	})
}

// quarantinePlan is --dry-run.
type quarantinePlan struct {
	Action string `json:"action"`
	Number int64  `json:"number"`
	Kind   string `json:"kind"`
	Bytes  int    `json:"bytes"`
}

// The kinds of what is in quarantine.
const (
	kindPacket  = "packet"  // given up: nothing about it was checked
	kindReceipt = "receipt" // done with: only its receipt could not be sent
	kindMessage = "message" // denied by the policy: its sender is known
)

// quarantineLine is one packet that was given up, or one message that the policy
// denies. What only one of them has is null for the other; what a packet states is
// untrusted, and null where it does not decode.
type quarantineLine struct {
	Number    int64   `json:"number"`
	Kind      string  `json:"kind"`
	State     string  `json:"state"`
	StreamID  *string `json:"stream_id"`
	Code      string  `json:"code"`
	At        int64   `json:"at"`
	Bytes     int     `json:"bytes"`
	MessageID *string `json:"message_id"`
	From      *string `json:"from"`
	PeerName  *string `json:"peer_name"`
	Type      *string `json:"type"`
	SentAt    *int64  `json:"sent_at"`
	// Damaged says that the stored body of a message does not open.
	Damaged   bool             `json:"damaged"`
	Untrusted quarantineStated `json:"untrusted"`
}

type quarantineStated struct {
	MessageID *string `json:"message_id"`
	From      *string `json:"from"`
	SentAt    *int64  `json:"sent_at"`
	ThreadID  *string `json:"thread_id"`
	// Body is what a message says, null for a packet and in a list.
	Body json.RawMessage `json:"body"`
}

func newQuarantineLine(q core.Quarantined) quarantineLine {
	line := quarantineLine{
		Number: q.ID, Kind: kindPacket, State: core.StateQuarantined, StreamID: &q.StreamID, Code: q.Code, At: q.At, Bytes: len(q.Packet),
	}
	id, from, sent := view.OrNull(q.MessageID), view.OrNull(q.From), view.TimeOrNull(q.Timestamp)
	if q.Unreceipted {
		line.Kind, line.MessageID, line.From, line.SentAt = kindReceipt, id, from, sent
		return line
	}
	line.Untrusted = quarantineStated{MessageID: id, From: from, SentAt: sent}
	return line
}

func newWithheldLine(m core.Withheld) quarantineLine {
	return quarantineLine{
		Number: m.Number, Kind: kindMessage, State: core.StateQuarantined, Code: apperr.ReasonDeniedByPolicy, At: m.ReceivedAt, Bytes: len(m.Body.Canonical()),
		MessageID: &m.MessageID, From: &m.From, PeerName: view.OrNull(m.PeerName), Type: &m.Type, SentAt: &m.SentAt, Damaged: m.Damaged,
		Untrusted: quarantineStated{ThreadID: view.OrNull(m.ThreadID)},
	}
}

func (r quarantineLine) Render(p *view.Page) {
	p.Line("%s: gone from quarantine", p.Number(r.Number))
}

type quarantineList []quarantineLine

func (r quarantineList) Render(p *view.Page) {
	p.Head("NUMBER", "KIND", "SINCE", "CODE", "BYTES", "MESSAGE", "FROM")
	for _, q := range r {
		if q.Kind != kindPacket {
			p.Row(p.Number(q.Number), q.Kind, p.Time(q.At), q.Code, strconv.Itoa(q.Bytes), p.MessageID(view.OrDash(q.MessageID)), p.Peer(view.OrDash(q.From), q.PeerName))
			continue
		}
		p.Row(p.Number(q.Number), q.Kind, p.Time(q.At), q.Code, strconv.Itoa(q.Bytes), view.OrDash(q.Untrusted.MessageID)+" (unverified)", p.ID(view.OrDash(q.Untrusted.From))+" (unverified)")
	}
}

// quarantineDetail adds the packet itself, null for a message.
type quarantineDetail struct {
	quarantineLine
	Packet json.RawMessage `json:"packet"`
}

func (r quarantineDetail) Render(p *view.Page) {
	p.Row("number", p.Number(r.Number))
	p.Row("kind", r.Kind)
	p.Row("since", p.Time(r.At))
	p.Row("code", r.Code)
	if r.Kind == kindMessage {
		p.Row("message", *r.MessageID)
		p.Row("from", p.PeerFull(*r.From, r.PeerName))
		p.Row("type", termtext.Line(*r.Type))
		if r.Untrusted.ThreadID != nil {
			p.Row("thread", termtext.Line(*r.Untrusted.ThreadID))
		}
		p.Row("signed", p.Time(*r.SentAt))
		if r.Damaged {
			p.Row("body", view.Damaged)
			return
		}
		p.Row("body", string(termtext.JSON(r.Untrusted.Body)))
		return
	}
	p.Row("stream", termtext.Line(view.OrDash(r.StreamID)))
	if r.Kind == kindReceipt {
		p.Row("message", view.OrDash(r.MessageID))
		p.Row("from", p.ID(view.OrDash(r.From)))
		p.Row("missing", "its receipt alone, which no relay of its sender took")
		return
	}
	p.Row("message (unverified)", view.OrDash(r.Untrusted.MessageID))
	p.Row("from (unverified)", view.OrDash(r.Untrusted.From))
	if r.Untrusted.SentAt != nil {
		p.Row("signed (unverified)", p.Time(*r.Untrusted.SentAt))
	}
	p.Row("packet", string(termtext.JSON(r.Packet)))
}

// quarantined returns all that is in quarantine, by number.
func quarantined(ctx context.Context, s *app.Session) (all []quarantineDetail, err error) {
	packets, err := s.Endpoint().Quarantine(ctx)
	if err != nil {
		return nil, err
	}
	for _, q := range packets {
		all = append(all, quarantineDetail{newQuarantineLine(q), q.Packet})
	}
	messages, err := s.Endpoint().Withheld(ctx)
	for _, m := range messages {
		line := newWithheldLine(m)
		line.Untrusted.Body = m.Body.Canonical()
		all = append(all, quarantineDetail{quarantineLine: line})
	}
	slices.SortFunc(all, func(a, b quarantineDetail) int { return cmp.Compare(a.Number, b.Number) })
	return all, err
}

// inQuarantine finds what has the number that a list shows.
func inQuarantine(ctx context.Context, s *app.Session, typed string) (quarantineDetail, error) {
	number, err := strconv.ParseInt(typed, 10, 64)
	if err != nil {
		return quarantineDetail{}, apperr.Usagef("%q is no number of anything in quarantine: ace quarantine list shows them", typed)
	}
	all, err := quarantined(ctx, s)
	if err != nil {
		return quarantineDetail{}, err
	}
	for _, q := range all {
		if q.Number == number {
			return q, nil
		}
	}
	return quarantineDetail{}, apperr.Hintf(fault.New(fault.InvalidArgument, "nothing in quarantine has the number %d", number), "ace quarantine list shows what there is")
}

func runQuarantineList(ctx context.Context, a *command.Invocation, failEmpty bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	all, err := quarantined(ctx, s)
	if err != nil {
		return err
	}
	answer := quarantineList{}
	for _, q := range all {
		q.Untrusted.Body = nil
		answer = append(answer, q.quarantineLine)
	}
	return a.PrintList(answer, len(answer), failEmpty)
}

func runQuarantineShow(ctx context.Context, a *command.Invocation, typed string) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	q, err := inQuarantine(ctx, s, typed)
	if err != nil {
		return err
	}
	return a.Print(q)
}

func runQuarantineRelease(ctx context.Context, a *command.Invocation, numbers []string) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	return a.ForEach(ctx, numbers, func(typed string) error {
		q, err := inQuarantine(ctx, s, typed)
		if err != nil {
			return err
		}
		if q.Kind == kindReceipt {
			return apperr.Hintf(fault.New(fault.InvalidArgument, "%d is done with: only its receipt could not be sent", q.Number), "ace trace %s tells what became of it", view.OrDash(q.MessageID))
		}
		if q.Kind != kindMessage {
			return apperr.Hintf(fault.New(fault.InvalidArgument, "%d is a packet that was given up: it was never opened", q.Number), "ace packet open tries once more: ace quarantine show %d --jq .packet", q.Number)
		}
		m, err := s.Endpoint().Release(ctx, q.Number)
		if err != nil {
			return err
		}
		return a.Print(view.NewMessageResult(m))
	})
}

func runQuarantineDrop(ctx context.Context, a *command.Invocation, typed string, dry bool) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	q, err := inQuarantine(ctx, s, typed)
	if err != nil {
		return err
	}
	if dry {
		return a.PrintJSON(quarantinePlan{"drop", q.Number, q.Kind, q.Bytes})
	}
	if err := a.Confirm(ctx, "Remove the "+q.Kind+" "+typed+"? There is no other copy."); err != nil {
		return err
	}
	drop := s.Endpoint().DropQuarantined
	if q.Kind == kindMessage {
		drop = s.Endpoint().DropWithheld
	}
	if err := drop(ctx, q.Number); err != nil {
		return err
	}
	q.Untrusted.Body = nil
	return a.Print(q.quarantineLine)
}
