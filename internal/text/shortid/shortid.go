// Package shortid resolves the start of a message ID or a post ID to the one record that it
// names. The caller supplies the records, so that the mailbox, the outbox and rooms share one rule.
package shortid

import (
	"errors"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
)

// MinLength is the number of characters in the shortest accepted start of an ID.
const MinLength = 8

// The errors of [Resolve] for a valid prefix.
var (
	ErrUnknown   = errors.New("no message has the ID")
	ErrAmbiguous = errors.New("matches several messages")
)

// Valid reports whether text has the form of an ID, or of a long enough start of one.
func Valid(text string) bool {
	return len(text) >= MinLength && strings.Trim(text, "0123456789abcdef-") == ""
}

// Check fails with invalid_argument unless text is [Valid].
func Check(text string) error {
	if !Valid(text) {
		return fault.New(fault.InvalidArgument,
			"%.80q is not a message ID: give the ID or at least its first %d characters", text, MinLength)
	}
	return nil
}

// Resolve returns the only record that lookup finds for a prefix. lookup gets only a valid prefix,
// and may stop after two records. identify returns a record's whole ID and its sender, because two
// senders can choose the same ID. It is nil if the IDs of the records are unique.
//
// Code: invalid_argument if the prefix is malformed, unknown or ambiguous.
func Resolve[T any](
	prefix string,
	lookup func(prefix string) ([]T, error),
	identify func(T) (id, sender string),
) (T, error) {
	var none T
	if err := Check(prefix); err != nil {
		return none, err
	}

	found, err := lookup(prefix)
	if err != nil {
		return none, err
	}
	if len(found) == 0 {
		return none, fault.Wrap(fault.InvalidArgument, fmt.Errorf("%w %.80q", ErrUnknown, prefix))
	}
	if len(found) == 1 {
		return found[0], nil
	}

	advice := "give more characters of the ID"
	if identify != nil {
		firstID, firstSender := identify(found[0])
		secondID, secondSender := identify(found[1])
		if firstID == secondID {
			advice = fmt.Sprintf("both %s and %s used that ID, so specify the sender", firstSender, secondSender)
		}
	}
	return none, fault.Wrap(fault.InvalidArgument, fmt.Errorf("%q %w: %s", prefix, ErrAmbiguous, advice))
}
