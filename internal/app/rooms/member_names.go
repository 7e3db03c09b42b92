package rooms

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/proto/roster"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// ExplainOwnName says why this identity's name in a room is not the display name that it has asked
// for, and what the user can do. It returns "" if the names agree.
func (r Service) ExplainOwnName(in room.Room, asked string) string {
	own, known := in.Member(r.s.ACEID())
	wish := roster.NameFrom(asked, "")
	if !known || wish == "" || wish == own.Name {
		return ""
	}

	if isNumbered(in, own.Name, wish) {
		text := fmt.Sprintf("The name %s is taken in %s, so yours has a number.", wish, in.Name)
		if holder, found := in.Named(wish); found && !holder.Gone && holder.ACEID != in.Owner {
			text += " If that member is an identity that you have lost, ask the room's owner to remove it."
		}
		return termtext.Line(text)
	}

	return termtext.Line(fmt.Sprintf("You keep the name %s in %s, because a room gives each identity one permanent name. "+
		"To be %s for everybody, join with a new identity. Otherwise each member can run: ace contact name %s %s",
		own.Name, in.Name, wish, view.ShellQuote(in.Title+"/"+own.Name), view.ShellQuote(wish)))
}

// AfterJoin returns the advice for the owner or the new member, one subject on each line, or "".
func (r Service) AfterJoin(ctx context.Context, in room.Room, peer string) string {
	if peer == r.s.ACEID() {
		asked, _ := r.s.Rooms().AskedName(ctx, in.ID) // it is only advice
		return r.ExplainOwnName(in, asked)
	}
	return strings.TrimSpace(r.howToRemoveNamesake(in, peer) + "\n" + r.howToShare(ctx, in, peer))
}

// howToRemoveNamesake tells the owner how to remove eve after eve-2 has joined. It returns "" for
// anybody else, and if the new member has no namesake.
func (r Service) howToRemoveNamesake(in room.Room, peer string) string {
	if in.Owner != r.s.ACEID() || !in.Has(peer) {
		return ""
	}

	joiner, _ := in.Member(peer)
	first := slices.IndexFunc(in.Members, func(m room.Member) bool { return isNumbered(in, joiner.Name, m.Name) })
	if first < 0 {
		return ""
	}

	stem := in.Members[first].Name
	for _, m := range in.Present() {
		isNamesake := m.Name == stem || isNumbered(in, m.Name, stem)
		if isNamesake && m.ACEID != peer && m.ACEID != in.Owner {
			name := in.Name + "/" + m.Name
			return termtext.Line(fmt.Sprintf("%s is still a member. If you know that %s has lost that identity and is now %s, remove it: %s",
				name, m.Name, joiner.Name, r.s.Command("room remove "+in.Name+" "+view.ShellQuote(name))))
		}
	}
	return ""
}

// isNumbered reports whether name is stem with a number that the room's owner may have added.
func isNumbered(in room.Room, name, stem string) bool {
	for n := 2; n <= len(in.Members); n++ {
		if name == roster.Numbered(stem, n) {
			return true
		}
	}
	return false
}
