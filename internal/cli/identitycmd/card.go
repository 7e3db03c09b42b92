package identitycmd

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// NewCardCmd returns ace card.
func NewCardCmd(a *command.Invocation) *cobra.Command {
	return a.Group(&cobra.Command{Use: "card", Short: "Show and change your public card"},
		newCardShowCmd(a), newCardSetCmd(a), newCardDiffCmd(a), newCardRegistrationCmd(a))
}

func newCardShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "show [PEER]",
		Short: "Show your card or a peer's",
		Long: `Show your card and profiles as they would be published now. To compare them with
what your relay serves, use ace card diff.

With PEER, fetch, verify and pin that peer's card. A card holds only its owner's
claims: nobody has checked, for example, who owns a payment account.`,
		Example:           "  ace card show\n  ace card show @bob@relay.example",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
	}
	return a.Leaf(c, 0, 1, []any{ownCardResult{}, view.PeerResult{}}, func(ctx context.Context, args []string) error {
		if len(args) == 1 {
			return runCardShowPeer(ctx, a, args[0])
		}
		return runCardShow(ctx, a)
	})
}

// ownCardResult is the identity's card according to its settings. Profiles and Ext
// are published in the descriptor.
type ownCardResult struct {
	Name      string                `json:"name"`
	ACEID     string                `json:"ace_id"`
	IssuedAt  *int64                `json:"issued_at"` // of the card last signed, null for none
	Relay     *string               `json:"relay"`     // that accepted the card, null for none
	Home      string                `json:"home"`      // "" without a relay
	Handle    *string               `json:"handle"`
	Contact   string                `json:"contact"`
	OpenFor   view.ExpectedRequests `json:"open_for"`
	Reconnect bool                  `json:"reconnect"`
	Listed    bool                  `json:"listed"`
	Card      view.CardUntrusted    `json:"card"`
	Profiles  []view.ProfileDigest  `json:"profiles"`
	Ext       json.RawMessage       `json:"ext"`
	Accept    []string              `json:"accept"` // profiles whose requests are accepted automatically
}

func (r ownCardResult) Render(p *view.Page) {
	p.Row("identity", r.Name)
	p.Row("ace id", r.ACEID)
	p.Row("home", view.OrDash(view.OrNull(r.Home)))
	p.Row("handle", view.OrDash(r.Handle))
	p.ContactRow(r.Contact)
	r.OpenFor.Render(p)
	if r.Reconnect {
		p.Row("reconnect", "yes")
	}
	p.Row("listed", view.YesNo(r.Listed))
	r.Card.Render(p)
	p.Row("profiles", view.ProfileNames(r.Profiles))
	view.TextExt(p, r.Ext)
	if len(r.Accept) > 0 {
		p.Row(p.Label("accepts by itself", "auto-accepts"), strings.Join(r.Accept, " "))
	}
	if r.Relay == nil {
		p.Row("published", "no")
		return
	}
	p.Row("published", p.TimeOr(r.IssuedAt))
}

func runCardShowPeer(ctx context.Context, a *command.Invocation, typed string) error {
	return a.WithPeer(ctx, a.OpenOnline, (*peers.Service).Resolve, typed, func(ctx context.Context, s *app.Session, id string) error {
		found, err := s.Endpoint().Lookup(ctx, id)
		if err != nil {
			return err
		}
		return a.Print(view.NewPeerResult(found))
	})
}

func runCardShow(ctx context.Context, a *command.Invocation) error {
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	answer, err := newOwnCardResult(ctx, s)
	if err != nil {
		return err
	}
	return a.Print(answer)
}

func newOwnCardResult(ctx context.Context, s *app.Session) (ownCardResult, error) {
	d, err := s.Endpoint().Draft()
	if err != nil {
		return ownCardResult{}, err
	}
	signed, at, err := s.Endpoint().OwnCard(ctx)
	if err != nil {
		return ownCardResult{}, err
	}
	r := ownCardResult{
		Name: s.Identity().Name, ACEID: s.ACEID(), Relay: view.OrNull(at), Home: s.Relay(), Handle: view.OrNull(config.HandleAddress(d.Card.Handle, s.Relay())),
		Contact: d.Card.Contact, Listed: d.Card.Listed, Card: view.DescribeClaims(*d.Card), Profiles: view.DescribeProfiles(d.Profiles), Ext: view.RawExt(d.Ext),
		Accept: []string{}, OpenFor: s.ExpectedRequests(ctx), Reconnect: s.Identity().Settings.Reconnect,
	}
	if signed != nil {
		r.IssuedAt = &signed.IssuedAt
	}
	for id := range s.AcceptRules() {
		r.Accept = append(r.Accept, id)
	}
	slices.Sort(r.Accept)
	return r, nil
}
