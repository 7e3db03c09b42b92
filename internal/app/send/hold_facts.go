package send

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/secretscan"
	"github.com/ace-toolkit/ace/internal/text/span"
)

const (
	// oldHoldSeconds is the age from which the owner is warned of a held message's age.
	oldHoldSeconds = 2 * 3600
	// maxNewerShown is how many newer messages are shown with a held one.
	maxNewerShown = 3
	// maxSecretsNamed is how many secrets are described before the rest are counted.
	maxSecretsNamed = 20
	// maxSearchedBytes limits the search of a held file, which runs each time the file is shown.
	maxSearchedBytes = 8 << 20
)

// HoldFacts is what the owner should know before deciding on a held message. The zero value
// belongs to a message that is already decided.
type HoldFacts struct {
	Age           int64 // the seconds since the message was written
	Overdue       bool  // see [IsOverdue]
	LifetimeEnded bool  // the message can no longer be approved

	Secrets        []string
	PartlySearched bool // Secrets does not cover all of the message's file

	Question *mailbox.Message // the message that the held one answers, or nil
	Answer   *mailbox.Message // the newest other answer to Question, or nil

	// NewerCount counts the messages in the room, or with the recipient, since the hold. Newer has
	// the last maxNewerShown of them, oldest first.
	NewerCount int
	Newer      []mailbox.Message
}

// IsOverdue reports whether the approval period of a message has passed, and the owner can still
// approve it. The state of such a message is rejected, although nobody has denied it.
func IsOverdue(out core.Outgoing, now int64) bool {
	return slices.ContainsFunc(room.Messages(out), func(c core.Outgoing) bool {
		return view.IsOverdue(c.Reason, c.ExpiresAt, now)
	})
}

// HeldSecrets describes every secret in the body of a message that awaits the owner. It includes
// the one for which the message was held, which may be in its file or its thread ID.
func HeldSecrets(out core.Outgoing) []string {
	if !AwaitsOwner(out) {
		return nil
	}
	return joinSecrets(out, nil)
}

// joinSecrets is [HeldSecrets] with further secrets that were found in the message's file.
func joinSecrets(out core.Outgoing, inFile []string) []string {
	secrets := append(secretscan.DescribeAll(out.Body, "the body"), inFile...)
	for _, c := range room.Messages(out) {
		if AwaitsOwner(c) && c.Secret != "" && !slices.Contains(secrets, c.Secret) {
			secrets = append(secrets, c.Secret)
		}
	}
	return limitSecrets(secrets)
}

// searchHeldFile describes the secrets at the start of a held message's file, and reports whether
// it has searched all of it. An unreadable file is no error, because the owner must still be able
// to deny the message.
func (s *Sender) searchHeldFile(ctx context.Context, out core.Outgoing) (secrets []string, complete bool) {
	if out.Type != file.ID {
		return nil, true
	}

	lead := room.Lead(out)
	content, err := s.Endpoint().OpenFile(ctx, lead.To, lead.MessageID)
	if err != nil {
		return nil, false
	}
	defer content.Close()

	start, err := io.ReadAll(io.LimitReader(content, maxSearchedBytes+1))
	complete = err == nil && len(start) <= maxSearchedBytes
	return secretscan.DescribeFile(start), complete
}

func limitSecrets(secrets []string) []string {
	if len(secrets) <= maxSecretsNamed {
		return secrets
	}
	rest := view.Count(len(secrets)-maxSecretsNamed, "more secret")
	return append(secrets[:maxSecretsNamed], rest)
}

// ListSecrets joins the descriptions of secrets for a sentence.
func ListSecrets(secrets []string) string {
	last := len(secrets) - 1
	if last < 1 {
		return strings.Join(secrets, "")
	}
	return strings.Join(secrets[:last], ", ") + " and " + secrets[last]
}

// Warnings returns a lower-case clause for each reason to hesitate, except the secrets.
// The clauses contain nothing that a peer wrote.
func (f HoldFacts) Warnings() (warnings []string) {
	if f.Age >= oldHoldSeconds {
		warnings = append(warnings, "this message was written "+span.Relative(-f.Age))
	}
	if f.Overdue {
		warnings = append(warnings, "the approval is overdue, but you can still approve or deny this")
	}
	if f.LifetimeEnded {
		warnings = append(warnings, view.LifetimeEnded)
	}
	if f.Answer != nil {
		warnings = append(warnings, "the question is already answered")
	}
	if f.NewerCount > 0 {
		warnings = append(warnings, fmt.Sprintf("the conversation has %s", view.Count(f.NewerCount, "newer message")))
	}
	if f.PartlySearched && len(f.Secrets) > 0 {
		warnings = append(warnings, "the file may have more secrets, because not all of it was searched")
	}
	return warnings
}

// HoldFacts reads the facts about a held message from the store. It marks no message as seen.
func (s *Sender) HoldFacts(ctx context.Context, out core.Outgoing) (HoldFacts, error) {
	if !AwaitsOwner(out) {
		return HoldFacts{}, nil
	}

	held, err := s.Mailbox().Find(ctx, room.Lead(out).MessageID, mailbox.Filter{Folder: mailbox.All, Sent: true})
	if err != nil {
		return HoldFacts{}, err
	}
	question, err := s.questionOf(ctx, held)
	if err != nil {
		return HoldFacts{}, err
	}

	inFile, searchedAll := s.searchHeldFile(ctx, out)

	now := s.Now()
	overdue := IsOverdue(out, now)
	facts := HoldFacts{
		Age:            now - held.WrittenAt,
		Overdue:        overdue,
		LifetimeEnded:  out.Reason == delivery.ReasonApprovalExpired && !overdue,
		Secrets:        joinSecrets(out, inFile),
		PartlySearched: !searchedAll,
		Question:       question,
	}

	start := held.Position
	if question != nil {
		start = min(start, question.Position)
	}

	// A peer may take a request back in another thread, so all threads count.
	filter := mailbox.Filter{Folder: mailbox.All, Peer: held.With().ID, Private: !held.IsPost()}
	_, err = s.Mailbox().After(ctx, start, filter, func(other mailbox.Message) error {
		if other.Position != held.Position && isExchanged(other) {
			facts.noteAnswer(held, other)
			facts.noteNewer(held, other)
		}
		return nil
	})
	return facts, err
}

// questionOf returns the message that a held one answers, or nil. In a thread whose ID names
// none, that is the peer's newest message before it.
func (s *Sender) questionOf(ctx context.Context, held mailbox.Message) (*mailbox.Message, error) {
	filter := mailbox.Filter{Folder: mailbox.All, Peer: held.With().ID, Received: !held.IsPost()}

	var question mailbox.Message
	var err error
	switch {
	case held.InReplyTo != "":
		question, err = s.Mailbox().Find(ctx, held.InReplyTo, filter)
		if errors.Is(err, fault.InvalidArgument) {
			return nil, nil // the owner has deleted it
		}
	case held.ThreadID != "" && !held.IsPost():
		filter.Thread = held.ThreadID
		question, _, err = s.Mailbox().First(ctx, mailbox.Query{Filter: filter, Cursor: held.Position})
	}
	if err != nil {
		return nil, err
	}

	if question.MessageID == "" || question.Damaged {
		return nil, nil
	}
	return &question, nil
}

// isExchanged reports whether a message was received or delivered, or is on its way.
func isExchanged(m mailbox.Message) bool {
	switch {
	case !m.Outgoing:
		return true
	case m.Peer.Own: // the mailbox also has it as a received message
		return false
	case m.State == core.StateQueued, m.State == core.StateRelayed, m.State == core.StateDelivered:
		return true
	default:
		return m.Delivered() > 0
	}
}

// noteAnswer records other if it answers the same question as held. The steps of a deal or a task
// are no answers, because their profile decides which may follow.
func (f *HoldFacts) noteAnswer(held, other mailbox.Message) {
	if f.Question == nil || app.NeedsThread(held.Type) {
		return
	}

	sameThread := !held.IsPost() && other.ThreadID == held.ThreadID
	fromAsker := other.Peer.ID == f.Question.Peer.ID && other.FromAgent == f.Question.FromAgent &&
		other.Outgoing == f.Question.Outgoing

	switch {
	case fromAsker && sameThread && other.Position < held.Position:
		f.Answer = nil // held answers this follow-up
	case !fromAsker && (sameThread || other.InReplyTo == f.Question.MessageID):
		f.Answer = &other
	}
}

// noteNewer records other if it has arrived, or was written, after held.
func (f *HoldFacts) noteNewer(held, other mailbox.Message) {
	writtenEarlier := other.Outgoing && other.WrittenAt <= held.WrittenAt // and approved since
	fromOtherAgent := held.Peer.Own && other.AuthorName() != held.RecipientName()
	if other.Position < held.Position || writtenEarlier || fromOtherAgent {
		return
	}

	f.NewerCount++
	f.Newer = append(f.Newer, other)
	if len(f.Newer) > maxNewerShown {
		f.Newer = f.Newer[1:]
	}
}
