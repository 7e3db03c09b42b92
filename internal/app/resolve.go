package app

import (
	"context"
	"errors"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/apperr"
)

// Resolve turns what a person typed into an ACE ID. What is no address of anybody
// is wrong usage, and so is the start of an ID that no known peer has: it could
// be anybody's.
func (s *Session) Resolve(ctx context.Context, typed string) (string, error) {
	defer s.hold()()
	id, err := s.Endpoint().Resolve(ctx, typed)
	switch {
	case errors.Is(err, fault.InvalidArgument):
		return "", &apperr.StatusError{Status: apperr.ExitUsage, Code: "", Err: err}
	case errors.Is(err, fault.UnknownPeer) && IsIDPrefix(typed):
		return "", apperr.Hintf(apperr.Usagef("%q is not the start of a known peer's ID", typed), "give the whole ACE ID, or @name@host")
	case errors.Is(err, fault.UnknownPeer) && !strings.Contains(typed, "@"):
		return "", apperr.Hintf(err, "a peer is an ACE ID, @name@host, or a name given with ace contact name")
	case strings.Contains(typed, "@") && fault.CodeOf(err).Category() == fault.Transient:
		return "", apperr.Hintf(err, "nothing was done or queued: only that relay says whose the handle is, so run the command again later, or give the ACE ID")
	}
	return id, err
}

// ResolveOther is peer for somebody to exchange messages with.
func (s *Session) ResolveOther(ctx context.Context, typed string) (string, error) {
	id, err := s.Resolve(ctx, typed)
	if err == nil && id == s.ACEID() {
		return "", apperr.Usagef("%q is the identity %s itself: a message needs somebody else", typed, s.Identity().Name)
	}
	return id, err
}

// ResolveRequester turns what a person typed into the ACE ID of somebody whose
// request waits: nobody has pinned that one yet, so the start of the ID is
// compared with the requests first.
func (s *Session) ResolveRequester(ctx context.Context, typed string) (string, error) {
	defer s.hold()()
	requests, err := s.Endpoint().Requests(ctx)
	if err != nil {
		return "", err
	}
	var ids []string
	for _, r := range requests {
		ids = append(ids, r.From)
	}
	id, err := CompleteID(typed, ids)
	if errors.Is(err, ErrNoPrefix) {
		return s.Resolve(ctx, typed)
	}
	return id, err
}

// IdPrefix is how many hex digits of an ACE ID name a known peer.
const IdPrefix = 12

// IsIDPrefix reports whether a text can only be the start of an ACE ID.
func IsIDPrefix(typed string) bool {
	start, marked := strings.CutPrefix(typed, "ace:sha256:")
	return (marked || len(start) >= IdPrefix) && strings.Trim(start, "0123456789abcdef") == ""
}

// ErrNoPrefix says that a text is not the start of one of the IDs.
var ErrNoPrefix = errors.New("not the start of an ID")

// CompleteID returns the one of the IDs that the text is the start of, with or
// without "ace:sha256:". Code: invalid_argument for a start of several.
func CompleteID(typed string, ids []string) (string, error) {
	start := strings.TrimSuffix(strings.TrimPrefix(typed, "ace:sha256:"), "…")
	if len(start) < IdPrefix {
		return "", ErrNoPrefix
	}
	found := ""
	for _, id := range ids {
		if !strings.HasPrefix(id, "ace:sha256:"+start) {
			continue
		}
		if found != "" {
			return "", apperr.Usagef("%q is the start of several IDs", typed)
		}
		found = id
	}
	if found == "" {
		return "", ErrNoPrefix
	}
	return found, nil
}
