package app

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/userinput"
)

// AsUsage gives an invalid_argument error the exit status of wrong usage. It
// returns other errors and nil unchanged.
func AsUsage(err error) error {
	if !errors.Is(err, fault.InvalidArgument) {
		return err
	}
	return &apperr.StatusError{Status: apperr.ExitUsage, Err: err}
}

// MessageType expands a short or full type name; see [userinput.TypeName].
func MessageType(what, typed string, known config.Vocabulary) (string, error) {
	full := slices.DeleteFunc(known.TypeNames(), func(name string) bool { return !wire.IsNamespacedID(name) })
	id, err := userinput.TypeName(what, typed, full)
	return id, AsUsage(err)
}

// ResolveThread expands a typed ID or prefix of a commerce thread with peer, or with
// any peer if peer is "". Other thread IDs are free text and stay as typed, except
// that a pasted UUID is trimmed.
func (s *Session) ResolveThread(ctx context.Context, peer, typed string) (string, error) {
	if typed == "" || wire.IsMessageID(typed) {
		return typed, nil
	}
	threads, err := s.Endpoint().Threads(ctx, peer)
	if err != nil {
		return "", err
	}
	var known []string
	for _, t := range threads {
		known = append(known, t.ThreadID)
	}
	slices.Sort(known)
	known = slices.Compact(known)
	id, err := userinput.ThreadID(typed, known)
	if err != nil || slices.Contains(known, id) || wire.IsMessageID(id) {
		return id, AsUsage(err)
	}
	return typed, nil
}
