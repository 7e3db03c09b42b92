package relayadmin

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/relaysvc/internal/storerule"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// AccessEntry is an allowed identity or a banned network.
type AccessEntry struct {
	Value   string `json:"value"` // an ACE ID, or a network in CIDR notation
	Note    string `json:"note"`
	AddedAt int64  `json:"added_at"`
}

// Invitation is the record of a registration code.
type Invitation struct {
	ID        string  `json:"id"`    // hex SHA-256 of the code
	State     string  `json:"state"` // unused, used or expired
	Note      string  `json:"note"`
	CreatedAt int64   `json:"created_at"`
	ExpiresAt int64   `json:"expires_at"`
	UsedBy    *string `json:"used_by"`
}

func newInvitation(i relaydb.Invitation, now int64) Invitation {
	state := "unused"
	switch {
	case i.UsedBy != "":
		state = "used"
	case i.ExpiresAt <= now:
		state = "expired"
	}
	return Invitation{i.Digest, state, i.Note, i.CreatedAt, i.ExpiresAt, optional(i.UsedBy)}
}

// accessRequest is the body of a request that adds an entry or an invitation.
type accessRequest struct {
	Note string `json:"note,omitempty"`
	Life int64  `json:"life_s,omitempty"` // of an invitation
}

// listAccess returns the action that reads a list.
func listAccess(list relaydb.AccessList) action {
	return func(r Relay, q *http.Request) (any, error) {
		entries, err := r.Access(q.Context(), list)
		all := make([]AccessEntry, len(entries))
		for i, e := range entries {
			all[i] = AccessEntry(e)
		}
		return all, err
	}
}

func (r Relay) allow(q *http.Request) (any, error) {
	var b accessRequest
	if err := body(q, &b); err != nil {
		return nil, err
	}
	return answerDone(r.Allow(q.Context(), q.PathValue("id"), b.Note))
}

func (r Relay) disallow(q *http.Request) (any, error) {
	return answerDone(r.Disallow(q.Context(), q.PathValue("id")))
}

func (r Relay) ban(q *http.Request) (any, error) {
	var b accessRequest
	if err := body(q, &b); err != nil {
		return nil, err
	}
	network, err := netip.ParsePrefix(q.PathValue("network"))
	if err != nil {
		return nil, fault.Wrap(fault.InvalidArgument, err)
	}
	return answerDone(r.Ban(q.Context(), network, b.Note))
}

func (r Relay) unban(q *http.Request) (any, error) {
	network, err := netip.ParsePrefix(q.PathValue("network"))
	if err != nil {
		return nil, fault.Wrap(fault.InvalidArgument, err)
	}
	return answerDone(r.Unban(q.Context(), network))
}

func (r Relay) invite(q *http.Request) (any, error) {
	var b accessRequest
	if err := body(q, &b); err != nil {
		return nil, err
	}
	i, err := r.Invite(q.Context(), q.PathValue("id"), b.Note, b.Life)
	return newInvitation(i, i.CreatedAt), err
}

func (r Relay) uninvite(q *http.Request) (any, error) {
	return answerDone(r.Uninvite(q.Context(), q.PathValue("id")))
}

func (r Relay) invitations(q *http.Request) (any, error) {
	stored, err := r.Invitations(q.Context())
	all, now := make([]Invitation, len(stored)), r.Now()
	for n, i := range stored {
		all[n] = newInvitation(i, now)
	}
	return all, err
}

// Allow lets an identity register at a closed relay.
func (c *Client) Allow(ctx context.Context, aceID, note string) error {
	return c.call(ctx, http.MethodPut, "/allowed/"+url.PathEscape(aceID), accessRequest{Note: note}, nil)
}

// Disallow undoes [Client.Allow].
func (c *Client) Disallow(ctx context.Context, aceID string) error {
	return c.call(ctx, http.MethodDelete, "/allowed/"+url.PathEscape(aceID), nil, nil)
}

// Allowed lists the allowed identities.
func (c *Client) Allowed(ctx context.Context) (all []AccessEntry, err error) {
	return all, c.call(ctx, http.MethodGet, "/allowed", nil, &all)
}

// Ban refuses all requests from a network, at every instance.
func (c *Client) Ban(ctx context.Context, network netip.Prefix, note string) error {
	return c.call(ctx, http.MethodPut, "/bans/"+url.PathEscape(network.String()), accessRequest{Note: note}, nil)
}

// Unban undoes [Client.Ban].
func (c *Client) Unban(ctx context.Context, network netip.Prefix) error {
	return c.call(ctx, http.MethodDelete, "/bans/"+url.PathEscape(network.String()), nil, nil)
}

// Bans lists the banned networks.
func (c *Client) Bans(ctx context.Context) (all []AccessEntry, err error) {
	return all, c.call(ctx, http.MethodGet, "/bans", nil, &all)
}

// Invite makes the relay accept a code once within life. Only the code's digest is
// sent, so the audit log cannot contain the code.
func (c *Client) Invite(ctx context.Context, code relayapi.RegistrationCode, note string, life time.Duration) (i Invitation, err error) {
	return c.putInvitation(ctx, code.Digest(), note, life)
}

func (c *Client) putInvitation(ctx context.Context, id, note string, life time.Duration) (i Invitation, err error) {
	return i, c.call(ctx, http.MethodPut, "/invitations/"+url.PathEscape(id), accessRequest{note, int64(life / time.Second)}, &i)
}

// InviteSeveral is [Client.Invite] for a code that admits 1 to 100 identities. The relay
// keeps one invitation for each, and InviteSeveral returns the first.
func (c *Client) InviteSeveral(ctx context.Context, code relayapi.RegistrationCode, identities int, note string, life time.Duration) (first Invitation, err error) {
	if identities < 1 || identities > storerule.MaxPlaces {
		return first, fault.New(fault.InvalidArgument, "a registration code admits 1 to %d identities", storerule.MaxPlaces)
	}
	for _, id := range slices.Backward(storerule.Places(code.Digest(), identities)) {
		if first, err = c.putInvitation(ctx, id, note, life); err != nil {
			break
		}
	}
	return first, err
}

// Covers reports whether other is i itself, or i is the first invitation of a code for
// several identities and other is one of the rest.
func (i Invitation) Covers(other Invitation) bool {
	return slices.Contains(storerule.Places(i.ID, storerule.MaxPlaces), other.ID)
}

// Extend replaces an unused invitation with one that lasts for life.
func (c *Client) Extend(ctx context.Context, i Invitation, life time.Duration) error {
	err := c.Uninvite(ctx, i.ID)
	if err == nil {
		_, err = c.putInvitation(ctx, i.ID, i.Note, life)
	}
	return err
}

// Uninvite withdraws the invitation with that ID.
func (c *Client) Uninvite(ctx context.Context, id string) error {
	return c.call(ctx, http.MethodDelete, "/invitations/"+url.PathEscape(id), nil, nil)
}

// Invitations lists the invitations.
func (c *Client) Invitations(ctx context.Context) (all []Invitation, err error) {
	return all, c.call(ctx, http.MethodGet, "/invitations", nil, &all)
}
