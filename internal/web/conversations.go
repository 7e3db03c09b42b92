package web

import (
	"fmt"

	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// pageSize is the number of conversations or messages on a page.
const pageSize = 30

func (r *request) showConversations() error {
	list, err := r.s.Mailbox().Conversations(r.Context(), mailbox.Query{Cursor: mailbox.Position(r.number("before")), Limit: pageSize})
	if err != nil {
		return err
	}
	var rows fragment
	for _, c := range list.Conversations {
		var kind, from fragment
		if c.Last.IsPost() {
			kind.add(` <span class="muted">room</span>`)
		} else if c.Key.ThreadID != "" {
			kind.add(` <bdi class="muted">#{}</bdi>`, fmt.Sprintf("%.24s", c.Key.ThreadID))
		}
		if c.Last.IsPost() || c.Last.Outgoing {
			from.add(`{}: `, author(c.Last))
		}
		rows.add(`<li><a href="{}#new"><span class="row"><span>{}{}</span>{} {}</span><span class="preview">{}{}</span></a></li>`,
			r.transcriptURL(c.Key), name(c.Peer.Name()), kind, badge(c.Unseen, "new"), r.time(c.Last.ShownAt()), from, preview(c.Last))
	}
	b := listOr(rows, "No conversations yet.")
	b.add(`<div class="actions"><a class="button" href="{}">Rooms and contacts</a>`, r.url("/contacts"))
	if list.Next != 0 {
		b.add(`<a class="button" href="{}">Older</a>`, r.url(conversationsPath, "before", fmt.Sprint(list.Next)))
	}
	b.add(`</div>`)
	return r.render(page{section: conversationsPath, title: "Conversations", body: live("conversations", b)})
}

// showContacts lists everybody to whom the owner can write, also without a conversation.
func (r *request) showContacts() error {
	ctx := r.Context()
	joined, err := r.s.Rooms().List(ctx)
	if err != nil {
		return err
	}
	contacts, err := r.s.Endpoint().Contacts(ctx)
	if err != nil {
		return err
	}
	agents, err := r.s.Agents().List(ctx)
	if err != nil {
		return err
	}
	var rows fragment
	if own := (mailbox.Peer{ID: r.s.ACEID(), Own: true}); len(agents) > 0 {
		rows.add(`<li><a href="{}">{}</a></li>`, r.transcriptURL(mailbox.Key{Peer: own.ID}), name(own.Name()))
	}
	for _, in := range joined {
		if in.State == room.Joined {
			rows.add(`<li><a href="{}">{} <span class="muted">room of {}</span></a></li>`, r.transcriptURL(mailbox.Key{Peer: room.Address(in.ID)}), name(in.Name), len(in.Present()))
		}
	}
	for _, c := range contacts {
		if c.State != view.StateAdmitted {
			continue
		}
		peer, err := r.s.Mailbox().PeerNames(ctx, c.ACEID)
		if err != nil {
			return err
		}
		rows.add(`<li><a href="{}">{}</a></li>`, r.transcriptURL(mailbox.Key{Peer: c.ACEID}), name(peer.Name()))
	}
	return r.render(page{section: conversationsPath, title: "Rooms and contacts", body: listOr(rows, "You have no contacts yet. Run "+r.command("pair")+" on your computer.")})
}

// listOr shows the rows of a list, or a text if there are none.
func listOr(rows fragment, empty string) fragment {
	if rows.isEmpty() {
		return build(`<p class="empty">{}</p>`, empty)
	}
	return build(`<ul class="list">{}</ul>`, rows)
}
