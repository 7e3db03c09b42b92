package rooms

import (
	"context"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/internal/app/ownrelay"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// RelayDependence returns sentences for a user who gives up a room whose other members use the
// relay that runs under the user's account. successor is the name of the new owner, or "".
func (r Service) RelayDependence(ctx context.Context, in room.Room, successor string) (lines []string) {
	own := ownrelay.Find(ctx, r.s.App().AdminSocket())
	if own == nil {
		return nil
	}
	defer own.Close()
	users := 0
	for _, m := range in.Present() {
		relays := []string{m.Relay}
		if known, err := r.s.Endpoint().KnownPeer(ctx, m.ACEID); err == nil && known.Descriptor != nil {
			relays = known.Descriptor.Relays // the member may have moved since it joined
		}
		if m.ACEID != r.s.ACEID() && slices.Contains(relays, own.URL) {
			users++
		}
	}
	if users == 0 {
		return nil
	}
	lines = append(lines, fmt.Sprintf("%s still depends on your relay %s, which serves %s; keep it running until each has run ace identity move with another relay",
		in.Name, own.URL, view.Count(users, "other member")))
	if own.Private && successor != "" {
		lines = append(lines, "your relay is private, so "+successor+" needs a code from you to invite newcomers: ace relay invite --people N")
	}
	return lines
}

// howToGetCodes returns the sentence for a new owner whose home relay is somebody else's private
// one, or "".
func (r Service) howToGetCodes(ctx context.Context, name string) string {
	if r.s.Identity().Settings.RegisteredWith == "" || r.s.App().LinkCodes(r.s.Endpoint()).IssuesAt(ctx, r.s.Relay()) {
		return ""
	}
	return "Your relay is private. To invite newcomers, ask its operator for a code from ace relay invite --people N, and pass it: " +
		r.s.Command("room invite "+name+" --registration-code-file FILE")
}
