package messagecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// NewQuarantineCmd returns ace quarantine and its subcommands.
func NewQuarantineCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "quarantine", Short: "Review what was kept out of the inbox"},
		newQuarantineListCmd(a), newQuarantineShowCmd(a), newQuarantineReleaseCmd(a), newQuarantineDropCmd(a))
}

func newQuarantineListCmd(a *command.Invocation) *cobra.Command {
	var failEmpty bool
	c := &cobra.Command{
		Use:   "list [--fail-empty]",
		Short: "List quarantined messages and packets",
		Long: `List what arrived but was kept out of the inbox. There are three kinds of entry:

  message  Your policy denied it (see ace help config). The sender still sees it
           as delivered. Move it to the inbox with ace quarantine release.
  packet   It could not be processed in three tries, and was set aside so that
           later packets get through.
  receipt  The message was processed normally, but the sender's relays did not
           accept its receipt.

The newest 100 packets and receipts are kept. Above 10,000 messages, the oldest
one from the sender with the most is deleted, and ace audit records that.`,
	}
	c.Flags().BoolVar(&failEmpty, "fail-empty", false, failEmptyUsage)
	return a.Leaf(c, 0, 0, []any{quarantineList{}}, func(ctx context.Context, _ []string) error {
		return runQuarantineList(ctx, a, failEmpty)
	})
}

func newQuarantineShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "show NUMBER",
		Short: "Show a quarantine entry",
		Long: `Show a quarantine entry by its number in ace quarantine list. A packet is shown
as it arrived: encrypted and unverified.`,
	}
	return a.Leaf(c, 1, 1, []any{quarantineDetail{}}, func(ctx context.Context, args []string) error {
		return runQuarantineShow(ctx, a, args[0])
	})
}

func newQuarantineReleaseCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "release NUMBER...",
		Short: "Move quarantined messages to the inbox",
		Long: `Move messages that your policy denied to the inbox, as its newest messages.
Entries of the kinds packet and receipt cannot be released.`,
	}
	return a.Leaf(c, 1, -1, []any{view.MessageResult{}, command.TargetError{}}, func(ctx context.Context, args []string) error {
		if err := a.LeaveToOwner(app.DecideQuarantine); err != nil {
			return err
		}
		return runQuarantineRelease(ctx, a, args)
	})
}

func newQuarantineDropCmd(a *command.Invocation) *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:   "drop NUMBER [--dry-run]",
		Short: "Delete a quarantine entry",
		Long:  "Delete a quarantine entry permanently. The relay no longer has a copy.",
	}
	c.Flags().BoolVar(&dry, "dry-run", false, command.DryRunUsage)
	return a.Leaf(c, 1, 1, []any{quarantineLine{}, quarantinePlan{}}, func(ctx context.Context, args []string) error {
		if err := a.LeaveToOwner(app.DecideQuarantine); err != nil {
			return err
		}
		return runQuarantineDrop(ctx, a, args[0], dry)
	})
}

// quarantinePlan is the result of --dry-run.
type quarantinePlan struct {
	Action string `json:"action"`
	Number int64  `json:"number"`
	Kind   string `json:"kind"`
	Bytes  int    `json:"bytes"`
}

// The kinds of quarantine entry.
const (
	kindPacket  = "packet"  // could not be processed; unverified
	kindReceipt = "receipt" // processed, but its receipt could not be sent
	kindMessage = "message" // denied by the policy; the sender is verified
)

// quarantineLine is one quarantine entry. Members that do not apply to its kind are
// null. A packet's header is untrusted, and null if it cannot be decoded.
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
	WrittenAt int64   `json:"written_at,omitempty"` // only of a message
	view.Deadline
	// Damaged reports that the stored body of a message cannot be decrypted.
	Damaged   bool                `json:"damaged"`
	Untrusted quarantineUntrusted `json:"untrusted"`
}

type quarantineUntrusted struct {
	MessageID *string `json:"message_id"`
	From      *string `json:"from"`
	SentAt    *int64  `json:"sent_at"`
	ThreadID  *string `json:"thread_id"`
	// Body is null for a packet and in a list.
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
	line.Untrusted = quarantineUntrusted{MessageID: id, From: from, SentAt: sent}
	return line
}

func newWithheldLine(m core.Withheld, now int64) quarantineLine {
	return quarantineLine{
		Number: m.Number, Kind: kindMessage, State: core.StateQuarantined, Code: apperr.ReasonDeniedByPolicy, At: m.ReceivedAt, Bytes: len(m.Body.Canonical()),
		MessageID: &m.MessageID, From: &m.From, PeerName: view.OrNull(m.PeerName), Type: &m.Type, SentAt: &m.SentAt, Damaged: m.Damaged,
		Untrusted: quarantineUntrusted{ThreadID: view.OrNull(m.ThreadID)},
		WrittenAt: m.WrittenAt,
		Deadline:  view.Deadline{ValidUntil: m.ValidUntil, Expired: m.IsExpired(now)},
	}
}

func (r quarantineLine) Render(p *view.Page) {
	p.Line("deleted quarantine entry %s", p.Number(r.Number))
}

type quarantineList []quarantineLine

func (r quarantineList) Render(p *view.Page) {
	p.Head("NUMBER", "KIND", "SINCE", "CODE", "BYTES", "MESSAGE", "FROM")
	for _, q := range r {
		if q.Kind != kindPacket {
			p.Row(p.Number(q.Number), q.Kind, p.Time(q.At), q.Code, strconv.Itoa(q.Bytes), p.MessageID(view.OrDash(q.MessageID)), p.Peer(view.OrDash(q.From), q.PeerName))
			continue
		}
		p.Row(p.Number(q.Number), q.Kind, p.Time(q.At), q.Code, strconv.Itoa(q.Bytes), p.MessageID(view.OrDash(q.Untrusted.MessageID))+" (unverified)", p.ID(view.OrDash(q.Untrusted.From))+" (unverified)")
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
		p.Row("from", peerAndID(p, *r.From, r.PeerName))
		p.Row("type", typeName(p, *r.Type))
		if r.Untrusted.ThreadID != nil {
			p.Row("thread", termtext.Line(*r.Untrusted.ThreadID))
		}
		p.Row("written", p.Time(r.WrittenAt))
		p.Row("signed", p.Time(*r.SentAt))
		r.Deadline.Row(p)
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
		p.Row("from", p.Peer(view.OrDash(r.From), nil))
		p.Row("missing", "only its receipt, which the sender's relays did not accept")
		return
	}
	p.Row("message (unverified)", view.OrDash(r.Untrusted.MessageID))
	p.Row("from (unverified)", view.OrDash(r.Untrusted.From))
	if r.Untrusted.SentAt != nil {
		p.Row("signed (unverified)", p.Time(*r.Untrusted.SentAt))
	}
	p.Row("packet", string(termtext.JSON(r.Packet)))
}

// quarantined returns all quarantine entries, ordered by number.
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
		line := newWithheldLine(m, s.Endpoint().DeadlineClock())
		line.Untrusted.Body = m.Body.Canonical()
		all = append(all, quarantineDetail{quarantineLine: line})
	}
	slices.SortFunc(all, func(a, b quarantineDetail) int { return cmp.Compare(a.Number, b.Number) })
	return all, err
}

// inQuarantine returns the entry with the typed number.
func inQuarantine(ctx context.Context, s *app.Session, typed string) (quarantineDetail, error) {
	number, err := strconv.ParseInt(userinput.Trim(typed), 10, 64)
	if err != nil {
		return quarantineDetail{}, apperr.SetHint(apperr.Usagef("%q is not a number", typed), "use a number from the first column of ace quarantine list")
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
	return quarantineDetail{}, apperr.SetHint(fault.New(fault.InvalidArgument, "there is no quarantine entry %d", number), "list the entries: ace quarantine list")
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
	result := quarantineList{}
	for _, q := range all {
		q.Untrusted.Body = nil
		result = append(result, q.quarantineLine)
	}
	return a.PrintList(result, len(result), failEmpty)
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
			return apperr.SetHint(fault.New(fault.InvalidArgument, "entry %d was already processed; only its receipt could not be sent", q.Number), "see what happened to it: ace trace %s", view.OrDash(q.MessageID))
		}
		if q.Kind != kindMessage {
			return apperr.SetHint(fault.New(fault.InvalidArgument, "entry %d is a packet that was never decrypted", q.Number), "check it: ace quarantine show %d --jq .packet | ace packet verify -", q.Number)
		}
		m, err := s.Endpoint().Release(ctx, q.Number)
		if err != nil {
			return err
		}

		released := view.NewMessageResult(m)
		released.Expired = m.IsExpired(s.Endpoint().DeadlineClock())
		return a.Print(released)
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
	if err := a.Confirm(ctx, fmt.Sprintf("Delete %s %d? There is no other copy.", q.Kind, q.Number)); err != nil {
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
