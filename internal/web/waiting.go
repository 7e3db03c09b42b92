package web

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/peers"
	"github.com/ace-toolkit/ace/internal/app/rooms"
	"github.com/ace-toolkit/ace/internal/app/send"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// maxCards is how many items of one kind the Waiting page shows. The rest move up after a decision.
const maxCards = 20

func (r *request) showWaiting() error {
	ctx, e := r.Context(), r.s.Endpoint()
	var b fragment
	holds, err := r.s.Mailbox().OpenHolds(ctx)
	if err != nil {
		return err
	}
	requests, err := e.Requests(ctx)
	if err != nil {
		return err
	}
	invitations, err := r.invitations()
	if err != nil {
		return err
	}
	withheld, err := e.Withheld(ctx)
	if err != nil {
		return err
	}
	packets, err := e.Quarantine(ctx)
	if err != nil {
		return err
	}
	var more int
	for _, section := range []struct {
		kind  string
		count int
		card  func(i int) (id string, card fragment, err error)
	}{
		{"Held message", len(holds), func(i int) (string, fragment, error) {
			out, err := send.New(r.s).Outgoing(ctx, holds[i].MessageID)
			if err != nil {
				return "", fragment{}, err
			}
			card, err := r.heldCard(out, nil)
			return heldID(out), card, err
		}},
		{"Contact request", len(requests), func(i int) (string, fragment, error) {
			card, err := r.requestCard(requests[i])
			return requests[i].From, card, err
		}},
		{"Invitation to a room", len(invitations), func(i int) (string, fragment, error) {
			card, err := r.invitationCard(invitations[i])
			return invitations[i].Room + invitations[i].Peer, card, err
		}},
		{"Quarantine", len(withheld), func(i int) (string, fragment, error) {
			card, err := r.withheldCard(withheld[i])
			return fmt.Sprint("withheld", withheld[i].Number), card, err
		}},
		{"Unreadable message", len(packets), func(i int) (string, fragment, error) {
			return fmt.Sprint("packet", packets[i].ID), r.packetCard(packets[i]), nil
		}},
	} {
		for i := range min(section.count, maxCards) {
			id, card, err := section.card(i)
			if err != nil {
				return err
			}
			key := r.draftKey(id)
			b.add(`<article class="card" data-key="{}" data-draft="{}"><p class="kind"><span>{}</span> <span class="ended">no longer waits</span></p>{}</article>`, key, key, section.kind, card)
		}
		more += max(section.count-maxCards, 0)
	}
	var rest fragment
	if more > 0 {
		rest.add(`<p class="muted">Not shown until you decide these: {} more.</p>`, more)
	} else if b.isEmpty() {
		rest.add(`<p class="empty">Nothing waits for you.</p>`)
	}
	return r.render(page{section: waitingPath, title: "Waiting", body: build(`<div id="cards" data-live="append">{}</div>{}`, b, live("rest", rest))})
}

func requestDigest(q core.ContactRequest, n peers.Naming) string {
	return digest(q.From, q.Profile, q.Note, n.Describe())
}

func (r *request) requestCard(q core.ContactRequest) (b fragment, err error) {
	p, err := peers.Of(r.s).Profile(r.Context(), q.From)
	if err != nil {
		return b, err
	}
	naming, err := peers.Of(r.s).FindNaming(r.Context(), q.From)
	b.add(`<h2>{} asks to exchange messages</h2>`, name(p.Names.Name()))
	if q.Damaged {
		b.warn("the stored request is damaged; ask the peer to send it again")
	}
	b.warn(naming.Describe())
	b.add(`{}<dl>`, quote(q.Note))
	b.field("ACE ID", build(`<code>{}</code>`, q.From))
	b.field("Safety words", strings.Join(p.SafetyWords, " "))
	b.field("Profile", quote(q.Profile))
	b.field("Expires", r.time(q.ExpiresAt))
	b.add(`</dl><form method="post" action="{}"><input type="hidden" name="shown" value="{}">{}
<label>Your name for this contact (optional) <input name="name" value="{}" autocapitalize="none"></label>
<div class="actions"><button class="primary">Accept</button><button formaction="{}" class="danger">Reject</button></div></form>`,
		r.url("/requests/"+q.From+"/accept"), requestDigest(q, naming), formID(), suggestedName(p, naming), r.url("/requests/"+q.From+"/reject"))
	return b, err
}

// suggestedName returns a name for a peer that the owner has chosen or looked up, or "". A name of
// the peer's own choice could be one that a rule of the policy trusts.
func suggestedName(p peers.Profile, n peers.Naming) string {
	handle, _, _ := strings.Cut(strings.TrimPrefix(p.Names.Handle, "@"), "@")
	return cmp.Or(n.Name, p.Names.Petname, handle)
}

// shownRequest returns the naming of the contact request that the form decides.
func (r *request) shownRequest() (peers.Naming, error) {
	list, err := r.s.Endpoint().Requests(r.Context())
	if err != nil {
		return peers.Naming{}, err
	}
	i := slices.IndexFunc(list, func(q core.ContactRequest) bool { return q.From == r.PathValue("peer") })
	if i < 0 {
		return peers.Naming{}, errDecided()
	}
	naming, err := peers.Of(r.s).FindNaming(r.Context(), list[i].From)
	if err != nil {
		return naming, err
	}
	return naming, r.checkShown(requestDigest(list[i], naming))
}

func (r *request) acceptRequest() error {
	naming, err := r.shownRequest()
	if err != nil {
		return err
	}
	if typed := store.NormalName(userinput.Trim(r.text("name"))); typed == "" || typed == naming.Name {
		_, err = naming.Accept(r.Context(), peers.Of(r.s))
	} else {
		_, err = peers.Of(r.s).AcceptRequest(r.Context(), naming.Peer, typed)
	}
	if err != nil {
		return err
	}
	return r.decided("accepted")
}

func (r *request) rejectRequest() error {
	naming, err := r.shownRequest()
	if err != nil {
		return err
	}
	if err := peers.Of(r.s).RejectRequest(r.Context(), naming.Peer); err != nil {
		return err
	}
	return r.decided("rejected")
}

// invitations returns the invitations to rooms that wait for the owner.
func (r *request) invitations() ([]room.Invitation, error) {
	list, err := r.s.Rooms().Invitations(r.Context())
	return slices.DeleteFunc(list, func(i room.Invitation) bool { return i.Outgoing || i.Accepted }), err
}

func (r *request) invitationCard(i room.Invitation) (b fragment, err error) {
	peer, err := r.s.Mailbox().PeerNames(r.Context(), i.Peer)
	path := "/invitations/" + i.Room + "/" + i.Peer
	b.add(`<h2>{} invites you to a room</h2>`, name(peer.Name()))
	b.warn(rooms.Of(r.s).OwnerChange(r.Context(), i))
	b.add(`<dl>`)
	b.field("Room", quote(i.Title))
	b.field("Members", quote(fmt.Sprint(i.Members)))
	b.field("Expires", r.time(i.ExpiresAt))
	b.add(`</dl><p>Everybody whom the room's owner adds can then write to you.</p>
<form method="post" action="{}"><input type="hidden" name="shown" value="{}">{}
<label>Your name for the room <input name="name" value="{}" autocapitalize="none"></label>
<label>Your name, as the members see it <input name="own" value="{}" autocapitalize="none"></label>
<div class="actions"><button class="primary">Join</button><button formaction="{}" class="danger">Decline</button></div></form>`,
		r.url(path+"/accept"), digest(i.Title), formID(), i.Title, peers.Of(r.s).NameForRoom(r.Context()), r.url(path+"/decline"))
	return b, err
}

func (r *request) shownInvitation() (room.Invitation, error) {
	list, err := r.invitations()
	if err != nil {
		return room.Invitation{}, err
	}
	for _, i := range list {
		if i.Room == r.PathValue("room") && i.Peer == r.PathValue("peer") {
			return i, r.checkShown(digest(i.Title))
		}
	}
	return room.Invitation{}, errDecided()
}

func (r *request) acceptInvitation() error {
	i, err := r.shownInvitation()
	if err != nil {
		return err
	}
	if err := rooms.Of(r.s).Accept(r.Context(), i, r.text("name"), strings.TrimSpace(r.text("own"))); err != nil {
		return err
	}
	return r.decided("joining")
}

func (r *request) declineInvitation() error {
	i, err := r.shownInvitation()
	if err != nil {
		return err
	}
	if err := rooms.Of(r.s).Decline(r.Context(), i); err != nil {
		return err
	}
	return r.decided("declined")
}

func (r *request) withheldCard(w core.Withheld) (b fragment, err error) {
	peer, err := r.s.Mailbox().PeerNames(r.Context(), w.From)
	path := fmt.Sprint("/quarantine/", w.Number)
	m := mailbox.OfWithheld(w, peer, r.s.Endpoint().DeadlineClock())
	b.add(`<h2>From {}</h2><p class="muted">Written {}</p>{}{}<p>Your policy withheld this message. If you release it, your agents and handlers receive it too.</p>
<form method="post" action="{}" class="actions"><button class="primary">Release</button><button formaction="{}" class="danger">Delete</button></form>`,
		name(peer.Name()), r.time(m.WrittenAt), r.wholeContent(m), r.deadline(m), r.url(path+"/release"), r.url(path+"/delete"))
	return b, err
}

// packetCard shows a packet that failed. Its sender is only a claim, so it gets no contact's name.
func (r *request) packetCard(p core.Quarantined) (b fragment) {
	text := "It could not be processed. It is still encrypted and cannot be released."
	if p.Unreceipted {
		text = "It was processed, but its receipt could not be sent."
	}
	b.add(`<h2>Packet {}</h2><p>{}</p><dl>`, p.ID, text)
	b.field("Failure", view.Cause(p.Code))
	b.field("Time", r.time(p.At))
	b.field("Claimed sender", quote(p.From))
	b.add(`</dl><form method="post" action="{}" class="actions"><button class="danger">Delete</button></form>`, r.url(fmt.Sprint("/packets/", p.ID, "/delete")))
	return b
}

// decideNumber applies a decision to the item of the quarantine that the path names. A number is
// never reused, so it identifies what was shown.
func (r *request) decideNumber(outcome string, decide func(number int64) error) error {
	number, err := strconv.ParseInt(r.PathValue("number"), 10, 64)
	if err != nil {
		return errNoPage()
	}
	if err := decide(number); isUnknown(err) {
		return errDecided()
	} else if err != nil {
		return err
	}
	return r.decided(outcome)
}

func (r *request) releaseWithheld() error {
	return r.decideNumber("released", func(n int64) error {
		_, err := r.s.Endpoint().Release(r.Context(), n)
		return err
	})
}

func (r *request) deleteWithheld() error {
	return r.decideNumber("deleted", func(n int64) error { return r.s.Endpoint().DropWithheld(r.Context(), n) })
}

func (r *request) deletePacket() error {
	return r.decideNumber("deleted", func(n int64) error { return r.s.Endpoint().DropQuarantined(r.Context(), n) })
}
