package peers

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/feature/agents"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// ResolveRecipient is [Service.ResolveOther], but also accepts PEER+NAME for a peer's agent
// and +NAME for an own one. The result is then the ACE ID followed by +NAME; see
// [SplitRecipient]. A petname with a "+" keeps its meaning. The result for a room is its
// [Service.RoomAddress].
func (s *Service) ResolveRecipient(ctx context.Context, typed string) (string, error) {
	peer, name, addressed := s.CutAgent(ctx, typed)
	switch address, err := s.RoomAddress(ctx, peer); {
	case address != "" && addressed:
		return "", apperr.SetHint(apperr.Usagef("%q is a room, which has no agents of its own", peer), "address the agent of one member as ROOM/MEMBER+NAME")
	case address != "" || err != nil:
		return address, err
	case !addressed:
		id, err := s.ResolveOther(ctx, typed)
		s.NoteTypedName(id, typed)
		return id, s.SuggestRoom(ctx, err, typed)
	}
	name, err := agents.ParseName(name)
	if err != nil {
		return "", app.AsUsage(err)
	}
	id := s.ACEID()
	if peer != "" {
		if id, err = s.Resolve(ctx, peer); err != nil {
			return "", err
		}
		s.NoteTypedName(id, peer)
	}
	return id + "+" + name, nil
}

// CutAgent splits a typed PEER+NAME, and reports whether typed has that form.
func (s *Service) CutAgent(ctx context.Context, typed string) (peer, name string, addressed bool) {
	typed = userinput.Trim(typed)
	at := strings.LastIndexByte(typed, '+')
	if at < 0 {
		return typed, "", false
	}
	if named, _ := s.contactsNamed(ctx, typed, strings.EqualFold); len(named) > 0 || s.IsPetname(ctx, typed) { // Resolve reports a failing store
		return typed, "", false
	}
	return typed[:at], typed[at+1:], true
}

// SplitRecipient returns the ACE ID and the agent's name, which may be "", of a result of
// [Service.ResolveRecipient].
func SplitRecipient(to string) (id, agent string) {
	id, agent, _ = strings.Cut(to, "+")
	return id, agent
}
