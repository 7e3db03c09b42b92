package mcp

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/proto/access"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

const defaultPage = 20

func (c *call) discover(ctx context.Context) (result, error) {
	o := core.FindOptions{Tag: userinput.Word(c.args.text("tag")), Profile: c.profileID(), Cursor: c.args.text("cursor"), Limit: c.args.integer("limit", defaultPage)}
	for {
		cards, fit, omitted, cursor := c.newList(defaultPage), true, 0, ""
		err := c.endpoint.Find(ctx, o, func(p core.FoundPage) error {
			for _, found := range p.Cards {
				fit = fit && cards.add(describeCard(found.CardBundle))
			}
			omitted, cursor = omitted+len(p.Refused), p.Cursor
			return nil
		})
		if err != nil || fit || len(cards.entries) >= o.Limit {
			return newResult(object{"cards": cards.entries, "omitted": omitted, "cursor": view.OrNull(cursor)},
				"cards[].handle", "cards[].description", "cards[].tags", "cursor"), err
		}
		o.Limit = len(cards.entries) // only the relay can make the cursor for a shorter page
	}
}

func describeCard(b *descriptor.CardBundle) object {
	card := view.DescribeCard(b)
	return object{"aceId": b.ACEID, "handle": card.Handle, "contact": card.Contact, "description": card.Untrusted.Description, "tags": card.Untrusted.Tags}
}

func (c *call) lookup(ctx context.Context) (result, error) {
	id, err := c.peers.Resolve(ctx, c.args.text("peer"))
	if err != nil {
		return result{}, err
	}
	found, err := c.endpoint.LookupEverywhere(ctx, id)
	if err != nil {
		return result{}, err
	}
	return c.peerResult(ctx, found), nil
}

func (c *call) importSource(ctx context.Context) (result, error) {
	found, err := c.endpoint.ImportAgent(ctx, c.args.value("source").Canonical())
	if err != nil {
		return result{}, err
	}
	c.peer = found.ACEID
	return c.peerResult(ctx, found), nil
}

func (c *call) peerResult(ctx context.Context, p *core.Peer) result {
	d, profiles := view.DescribeDescriptor(p.Descriptor), []string{}
	for _, listed := range d.Profiles {
		profiles = append(profiles, listed.ID)
	}
	var card any
	if p.Card != nil {
		card = describeCard(p.Card)
	}
	members, room, tooLarge := c.withNames(ctx, object{"aceId": p.ACEID, "pin": p.PinOutcome}, p.ACEID), c.budget(), []string{}
	room.spend(members)
	for _, m := range []struct {
		name  string
		value any
	}{{"profiles", profiles}, {"card", card}, {"relays", d.Relays}, {"ext", d.Untrusted.Ext}} {
		members[m.name] = m.value
		if !room.spend(m.value) {
			tooLarge = append(tooLarge, m.name)
			members[m.name], members["needsMoreBytes"] = nil, tooLarge
		}
	}
	return newResult(members, "relays", "profiles", "ext", "card")
}

func (c *call) requests(ctx context.Context) (result, error) {
	return c.await(ctx, func(ctx context.Context) (result, bool, error) {
		all, err := c.endpoint.Requests(ctx)
		if err != nil {
			return result{}, false, err
		}
		l, cursor, err := page(c, all, defaultPage, func(r core.ContactRequest) object {
			return c.withNames(ctx, object{"from": r.From, "profile": r.Profile, "note": r.Note, "receivedAt": r.ReceivedAt, "expiresAt": r.ExpiresAt}, r.From)
		})
		return newResult(object{"requests": l.entries, "cursor": cursor}, "requests[].profile", "requests[].note"), len(l.entries) > 0, err
	})
}

// listPeers waits, if asked to, until a contact request that was pending has its answer.
func (c *call) listPeers(ctx context.Context) (result, error) {
	only, err := c.filterPeer(ctx, "peer")
	if err != nil {
		return result{}, err
	}
	mostPending := 0
	return c.await(ctx, func(ctx context.Context) (result, bool, error) {
		all, err := c.endpoint.Contacts(ctx)
		if err != nil {
			return result{}, false, err
		}
		all = slices.DeleteFunc(all, func(p core.Contact) bool { return only != "" && p.ACEID != only })
		pending := 0
		for _, p := range all {
			if p.State == view.StatePending {
				pending++
			}
		}
		mostPending = max(mostPending, pending)
		l, cursor, err := page(c, all, defaultPage, func(p core.Contact) object { return c.describeContact(ctx, p) })
		return newResult(object{"peers": l.entries, "cursor": cursor}), pending == 0 || pending < mostPending, err
	})
}

func (c *call) describeContact(ctx context.Context, p core.Contact) object {
	return c.withNames(ctx, object{"aceId": p.ACEID, "state": view.OrNull(p.State), "permitExpiresAt": view.TimeOrNull(p.HeldPermit)}, p.ACEID)
}

func (c *call) importInvitation(ctx context.Context) (result, error) {
	text := c.args.value("invitation").Canonical()
	if invitation, err := admission.DecodeInvitation(text); err == nil { // the import reports an invalid one
		if err := c.respectOwner(ctx, invitation.Inviter()); err != nil {
			return result{}, err
		}
	}
	from, err := c.endpoint.ImportInvitation(ctx, text)
	c.peer = from.ACEID
	return newResult(c.describeContact(ctx, from)), err
}

// errOwnerEnded is the error for a peer that the owner has blocked or revoked.
func errOwnerEnded(peer string) error {
	return apperr.SetHint(fault.New(fault.NotPermitted, "the owner has ended the contact with %s", peer), "do not try to reach this peer; tell the owner if that prevents your work")
}

// respectOwner refuses a step towards contact with a peer that the owner has blocked or
// revoked. A caller with the admission right may decide otherwise.
func (c *call) respectOwner(ctx context.Context, peer string) error {
	if c.permit(c.caller, action{scope: token.Admission}) == nil {
		return nil
	}
	d, err := c.peers.Decide(ctx, peer, access.Queue)
	if err != nil || !d.EndedByOwner() {
		return err
	}
	c.peer = peer
	return errOwnerEnded(peer)
}

// publish is unasked, so that an agent cannot undo the owner's ace unpublish.
func (c *call) publish(ctx context.Context) (result, error) {
	p, err := c.session.Publish(ctx, core.PublishOptions{Unasked: true})
	return newResult(object{"relay": p.Relay, "handle": view.OrNull(p.Handle), "changed": p.Descriptor || p.Card, "expiresAt": p.DescriptorExpires}), err
}

// resolveTarget sets c.peer from the argument peer or source.
func (c *call) resolveTarget(ctx context.Context) (err error) {
	switch {
	case c.args.has("peer") == c.args.has("source"):
		return badArgument("give peer, which is "+targetForms, "this action needs either peer or source")
	case c.args.has("source"):
		_, err = c.importSource(ctx)
	default:
		c.peer, err = c.peers.ResolveOther(ctx, c.args.text("peer"))
	}
	return err
}

func (c *call) connect(ctx context.Context) (result, error) {
	if err := c.resolveTarget(ctx); err != nil {
		return result{}, err
	}
	if err := c.respectOwner(ctx, c.peer); err != nil {
		return result{}, err
	}
	note, err := c.note(ctx)
	if err != nil {
		return result{}, err
	}
	if _, err := c.peers.Connect(ctx, peers.ConnectRequest{Peer: c.peer, Profile: c.profileID(), Note: note}); err != nil {
		return result{}, err
	}
	return c.await(c.lifetime, func(ctx context.Context) (result, bool, error) {
		contact, _, err := c.endpoint.Contact(ctx, c.peer)
		contact.ACEID = c.peer // a peer that declines has no entry
		return newResult(c.describeContact(ctx, contact)), contact.State != view.StatePending, err
	})
}

func (c *call) invite(ctx context.Context) (result, error) {
	if err := c.resolveTarget(ctx); err != nil {
		return result{}, err
	}
	if err := c.peers.LeaveLinkToOwner(ctx, c.peer); err != nil {
		return result{}, err
	}
	made, err := c.endpoint.Invite(ctx, c.peer, core.InviteOptions{Agent: c.args.value("source")})
	members := c.describeContact(ctx, made.Contact)
	members["invitation"], members["expiresAt"] = json.RawMessage(made.Text), made.ExpiresAt
	return newResult(members), err
}

// resolveRequester sets c.peer from the argument peer, which need not be pinned.
func (c *call) resolveRequester(ctx context.Context) (err error) {
	c.peer, err = c.peers.ResolveRequester(ctx, c.args.text("peer"))
	return err
}

func (c *call) accept(ctx context.Context) (result, error) {
	if err := c.resolveRequester(ctx); err != nil {
		return result{}, err
	}
	contact, err := c.peers.AcceptRequest(ctx, c.peer, "")
	return newResult(c.describeContact(ctx, contact)), err
}

func (c *call) reject(ctx context.Context) (result, error) {
	if err := c.resolveRequester(ctx); err != nil {
		return result{}, err
	}
	note, err := c.note(ctx)
	if err != nil {
		return result{}, err
	}
	return newResult(object{"aceId": c.peer, "state": view.StateRejected}), c.peers.RejectRequestWithReason(ctx, c.peer, note)
}

func (c *call) block(ctx context.Context) (result, error) {
	if err := c.resolveRequester(ctx); err != nil {
		return result{}, err
	}
	return blockResult(peers.Of(c.session).Block(ctx, c.peer))
}

func (c *call) unblock(ctx context.Context) (result, error) {
	if err := c.resolveRequester(ctx); err != nil {
		return result{}, err
	}
	return blockResult(c.endpoint.Unblock(ctx, c.peer))
}

// blockResult reports a saved decision even if the relay failed, because upkeep
// retries the relay.
func blockResult(d core.BlockDecision, err error) (result, error) {
	if d.ACEID == "" {
		return result{}, err
	}
	return newResult(object{"aceId": d.ACEID, "blocked": d.Blocked, "relayConfirmed": d.Confirmed, "relayError": view.OrNull(string(fault.CodeOf(err)))}), nil
}
