package mcp

import (
	"context"
	"encoding/json"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/userinput"
	"github.com/ace-toolkit/ace/internal/view"
)

const defaultPage = 20

func (c *call) discover(ctx context.Context) (result, error) {
	cards, omitted, cursor := []object{}, 0, ""
	o := core.FindOptions{Tag: userinput.Word(c.args.text("tag")), Profile: c.profileID(), Cursor: c.args.text("cursor"), Limit: c.args.integer("limit", defaultPage)}
	err := c.endpoint.Find(ctx, o, func(p core.FoundPage) error {
		for _, found := range p.Cards {
			cards = append(cards, describeCard(found.CardBundle))
		}
		omitted, cursor = omitted+len(p.Refused), p.Cursor
		return nil
	})
	return newResult(object{"cards": cards, "omitted": omitted, "cursor": view.OrNull(cursor)},
		"cards[].handle", "cards[].description", "cards[].tags", "cursor"), err
}

func describeCard(b *descriptor.CardBundle) object {
	card := view.DescribeCard(b)
	return object{"aceId": b.ACEID, "handle": card.Handle, "contact": card.Contact, "description": card.Untrusted.Description, "tags": card.Untrusted.Tags}
}

func (c *call) lookup(ctx context.Context) (result, error) {
	id, err := c.session.Resolve(ctx, c.args.text("peer"))
	if err != nil {
		return result{}, err
	}
	return peerResult(c.endpoint.Lookup(ctx, id))
}

func (c *call) importSource(ctx context.Context) (result, error) {
	found, err := c.endpoint.ImportAgent(ctx, c.args.value("source").Canonical())
	if err == nil {
		c.peer = found.ACEID
	}
	return peerResult(found, err)
}

func peerResult(p *core.Peer, err error) (result, error) {
	if err != nil {
		return result{}, err
	}
	d, profiles := view.DescribeDescriptor(p.Descriptor), []string{}
	for _, listed := range d.Profiles {
		profiles = append(profiles, listed.ID)
	}
	members := object{"aceId": p.ACEID, "pin": p.PinOutcome, "relays": d.Relays, "profiles": profiles, "ext": d.Untrusted.Ext, "card": nil}
	if p.Card != nil {
		members["card"] = describeCard(p.Card)
	}
	return newResult(members, "relays", "profiles", "ext", "card"), nil
}

func (c *call) requests(ctx context.Context) (result, error) {
	list, err := c.endpoint.Requests(ctx)
	if err != nil {
		return result{}, err
	}
	items, cursor, err := page(c, list, defaultPage, func(r core.ContactRequest) object {
		return object{"from": r.From, "profile": r.Profile, "note": r.Note, "receivedAt": r.ReceivedAt, "expiresAt": r.ExpiresAt}
	})
	return newResult(object{"requests": items, "cursor": cursor}, "requests[].profile", "requests[].note"), err
}

func (c *call) peers(ctx context.Context) (result, error) {
	list, err := c.endpoint.Contacts(ctx)
	if err != nil {
		return result{}, err
	}
	items, cursor, err := page(c, list, defaultPage, describeContact)
	return newResult(object{"peers": items, "cursor": cursor}), err
}

func describeContact(c core.Contact) object {
	return object{"aceId": c.ACEID, "name": view.OrNull(c.Name), "state": view.OrNull(c.State), "permitExpiresAt": view.TimeOrNull(c.HeldPermit)}
}

func contactResult(c core.Contact, err error) (result, error) {
	return newResult(describeContact(c)), err
}

func (c *call) importInvitation(ctx context.Context) (result, error) {
	from, err := c.endpoint.ImportInvitation(ctx, c.args.value("invitation").Canonical())
	c.peer = from.ACEID
	return contactResult(from, err)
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
		c.peer, err = c.session.ResolveOther(ctx, c.args.text("peer"))
	}
	return err
}

func (c *call) connect(ctx context.Context) (result, error) {
	if err := c.resolveTarget(ctx); err != nil {
		return result{}, err
	}
	return contactResult(c.session.Connect(ctx, app.ConnectRequest{Peer: c.peer, Profile: c.profileID(), Note: c.args.text("note")}))
}

func (c *call) invite(ctx context.Context) (result, error) {
	if err := c.resolveTarget(ctx); err != nil {
		return result{}, err
	}
	made, err := c.endpoint.Invite(ctx, c.peer, core.InviteOptions{Agent: c.args.value("source")})
	members := describeContact(made.Contact)
	members["invitation"], members["expiresAt"] = json.RawMessage(made.Text), made.ExpiresAt
	return newResult(members), err
}

// resolveRequester sets c.peer from the argument peer, which need not be pinned.
func (c *call) resolveRequester(ctx context.Context) (err error) {
	c.peer, err = c.session.ResolveRequester(ctx, c.args.text("peer"))
	return err
}

func (c *call) accept(ctx context.Context) (result, error) {
	if err := c.resolveRequester(ctx); err != nil {
		return result{}, err
	}
	return contactResult(c.session.AcceptRequest(ctx, c.peer, ""))
}

func (c *call) reject(ctx context.Context) (result, error) {
	if err := c.resolveRequester(ctx); err != nil {
		return result{}, err
	}
	return newResult(object{"aceId": c.peer, "state": view.StateRejected}), c.session.RejectRequest(ctx, c.peer)
}

func (c *call) block(ctx context.Context) (result, error) {
	if err := c.resolveRequester(ctx); err != nil {
		return result{}, err
	}
	return blockResult(c.session.Block(ctx, c.peer))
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
