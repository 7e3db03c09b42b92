package peercmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

func newContactShowCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:               "show PEER",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Show what is stored about a peer",
		Long: `Show a peer's contact state, permits, pinned key event log, descriptor and card.
The command reads only local records. To refresh them, run ace lookup. If
messages do not get through, run ace why.`,
	}
	return a.Leaf(c, 1, 1, []any{knownResult{}}, func(ctx context.Context, args []string) error {
		return runContactShow(ctx, a, args[0])
	})
}

func newContactNameCmd(a *command.Invocation) *cobra.Command {
	var remove bool
	c := &cobra.Command{
		Use:               "name PEER NAME | PEER --remove",
		ValidArgsFunction: a.Complete(1, command.PeerValues),
		Short:             "Give a peer a local name",
		Long: `Give a peer a local name (a petname) that you can use in every command. Only you
see it. Two peers cannot have the same name.`,
		Example: "  ace contact name @bob@relay.example bob",
	}
	c.Flags().BoolVar(&remove, "remove", false, "remove the peer's name")
	return a.Leaf(c, 1, 2, []any{namedResult{}}, func(ctx context.Context, args []string) error {
		if remove == (len(args) == 2) {
			return apperr.Usagef("give either a NAME or --remove")
		}
		return runContactName(ctx, a, args[0], userinput.Trim(strings.Join(args[1:], "")))
	})
}

// knownResult is what the store has about a peer. Unknown values are null, and so is
// the State of a stranger. Members named untrusted are the peer's own claims.
type knownResult struct {
	ACEID                 string                 `json:"ace_id"`
	PeerName              *string                `json:"peer_name"`
	State                 *string                `json:"state"`
	Profile               *string                `json:"profile"`
	SinceAt               *int64                 `json:"since_at"`
	ExpiresAt             *int64                 `json:"expires_at"`
	HeldPermitExpiresAt   *int64                 `json:"held_permit_expires_at"`
	IssuedPermitExpiresAt *int64                 `json:"issued_permit_expires_at"`
	KELSeq                *int64                 `json:"kel_seq"`
	PinnedAt              *int64                 `json:"pinned_at"`
	Usable                bool                   `json:"usable"`
	Waiting               int                    `json:"waiting"`
	Descriptor            *view.DescriptorResult `json:"descriptor"`
	Card                  *view.CardResult       `json:"card"`
	Request               *view.RequestResult    `json:"request"`
}

func (r knownResult) Render(p *view.Page) {
	p.Row("ace id", r.ACEID)
	p.Row("name", termtext.Line(view.OrDash(r.PeerName)))
	if r.State == nil {
		p.Row("admission", "none")
	} else {
		p.Row("admission", *r.State, "since "+p.TimeOr(r.SinceAt), "profile "+termtext.Line(view.OrDash(r.Profile)))
	}
	if r.Request != nil {
		p.Row("asks for contact", termtext.Line(r.Request.Profile), "until "+p.Time(r.Request.ExpiresAt))
		p.Row("note (unverified)", r.Request.Note(p))
	}
	p.Row("you may send until", p.TimeOr(r.HeldPermitExpiresAt))
	p.Row("it may send until", p.TimeOr(r.IssuedPermitExpiresAt))
	if r.Waiting > 0 {
		p.Row("waiting for it", view.Count(r.Waiting, "message"))
	}
	if r.KELSeq == nil {
		p.Row(p.Label("key event log", "keys"), p.Label("not pinned", "not known yet"))
		return
	}
	p.Row(p.Label("key event log", "keys"), p.Label(fmt.Sprintf("pinned to event %d", *r.KELSeq), fmt.Sprintf("version %d", *r.KELSeq)), "verified "+p.TimeOr(r.PinnedAt))
	p.Row("signing key", map[bool]string{true: "in force", false: "ended"}[r.Usable])
	if r.Descriptor != nil {
		r.Descriptor.Render(p)
	} else {
		p.Row(p.Label("descriptor", "relays"), p.Label("none is valid; fetch one with ace lookup", "not known at present; look them up with ace lookup"))
	}
	if r.Card != nil {
		r.Card.Render(p)
	}
}

func newKnownResult(k core.KnownPeer, now int64) knownResult {
	r := knownResult{
		ACEID: k.ACEID, PeerName: view.OrNull(k.Name), State: view.OrNull(k.State), Profile: view.OrNull(k.Profile),
		SinceAt: view.TimeOrNull(k.Since), ExpiresAt: view.TimeOrNull(k.ExpiresAt),
		HeldPermitExpiresAt: view.TimeOrNull(k.HeldPermit), IssuedPermitExpiresAt: view.TimeOrNull(k.IssuedPermit),
		PinnedAt: view.TimeOrNull(k.PinnedAt), Waiting: k.Outstanding,
	}
	if k.Log != nil {
		seq := k.Log.Seq()
		r.KELSeq, r.Usable = &seq, k.Log.Usable(now)
	}
	if k.Descriptor != nil {
		d := view.DescribeDescriptor(k.Descriptor)
		r.Descriptor = &d
	}
	if k.Card != nil {
		c := view.DescribeCard(k.Card)
		r.Card = &c
	}
	if k.Request != nil {
		q := view.NewRequestResult(*k.Request)
		r.Request = &q
	}
	return r
}

func runContactShow(ctx context.Context, a *command.Invocation, typed string) error {
	return a.WithPeer(ctx, a.OpenLocal, (*peers.Service).ResolveRequester, typed, func(ctx context.Context, s *app.Session, peer string) error {
		known, err := s.Endpoint().KnownPeer(ctx, peer)
		if err != nil {
			return apperr.SetHint(err, "fetch the peer's documents: ace lookup %s", peer)
		}
		return a.Print(newKnownResult(known, a.Now()))
	})
}

// namedResult is a peer's petname, which is null if it was removed.
type namedResult struct {
	ACEID    string  `json:"ace_id"`
	PeerName *string `json:"peer_name"`
}

func (r namedResult) Render(p *view.Page) {
	if r.PeerName == nil {
		p.Line("%s no longer has a name", p.ID(r.ACEID))
		return
	}
	p.Line("%s is now named %s", p.ID(r.ACEID), termtext.Line(*r.PeerName))
}

func runContactName(ctx context.Context, a *command.Invocation, typed, name string) error {
	return a.WithPeer(ctx, a.OpenLocal, (*peers.Service).ResolveOther, typed, func(ctx context.Context, s *app.Session, peer string) error {
		if err := peers.Of(s).SetPetname(ctx, peer, name); err != nil {
			if fault.CodeOf(err) == fault.InvalidArgument {
				return apperr.DefaultHint(err, "choose another name; ace contact list shows the names in use")
			}
			return err
		}
		s.WarnOfPolicy(ctx)
		return a.Print(namedResult{peer, view.OrNull(name)})
	})
}
