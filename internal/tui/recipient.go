package tui

import (
	"context"
	"strings"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/mailbox"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// chooseRecipient starts a conversation with an address, or asks for one.
func (m *model) chooseRecipient(address string) {
	if address != "" {
		m.lookUp(address)
		return
	}
	var contacts []entry
	m.await(func(ctx context.Context, s *app.Session) (err error) {
		contacts, _, err = listContacts(ctx, s, mailbox.Query{})
		return err
	}, func() {
		var choices []widget.Choice
		for _, e := range contacts {
			if c := e.(contact); c.State == admitted {
				write := func() { m.openComposer(conversationWith(c.peer, "")) }
				choices = append(choices, widget.Choice{Name: c.peer.Name(), Label: peerTitle(c.peer, ""), Pick: write})
			}
		}
		p := widget.NewPicker("Write to", "a contact, @name@relay or an ACE ID", choices)
		p.Other = func(text string) []widget.Choice {
			label := draw.Text(theme.Muted, "Look up ").Add(theme.Strong, text)
			return []widget.Choice{{Name: text, Label: label, Pick: func() { m.lookUp(text) }}}
		}
		m.openDialog(p)
	})
}

// lookUp resolves an address, which may take a relay's answer. Its form absorbs
// keys meanwhile, and lets the user correct the address after a failure.
func (m *model) lookUp(address string) {
	cancelled := false
	f := &widget.Form{Title: "Write to", Verb: "look up", Cancel: func() { cancelled = true }}
	f.Submit = func(values []string) bool {
		var p app.PeerProfile
		m.perform(operation{
			form: f, success: "Found the peer.", cli: []string{"lookup", values[0]},
			run: func(ctx context.Context, s *app.Session) error {
				id, err := s.ResolveOther(ctx, strings.TrimSpace(values[0]))
				if err == nil {
					p, err = s.PeerProfile(ctx, id)
				}
				if err == nil && p.State != admitted {
					p, err = s.FetchPeerProfile(ctx, id)
				}
				return err
			},
			then: func() {
				switch {
				case cancelled:
				case p.State == admitted:
					m.openComposer(conversationWith(p.Names, ""))
				default:
					m.askForContact(p)
				}
			},
		})
		return false
	}
	m.openDialog(f.Add("Address", address, "@name@relay or an ACE ID"))
	f.Submit([]string{address})
}

// askForContact sends a contact request, which must precede the first message
// (05#flow step 1).
func (m *model) askForContact(p app.PeerProfile) {
	intro := draw.Paragraph(theme.Plain, "This peer must accept you before you can write.").Gap().Append(profileDoc(p, m.now()))
	f := &widget.Form{Title: "Ask " + p.Names.Name() + " for contact", Verb: "send request", Intro: intro}
	f.Submit = func(values []string) bool {
		m.perform(operation{
			form: f, success: "Request sent. You can write once the peer accepts.",
			cli: []string{"connect", peerArgument(p.Names)},
			run: func(ctx context.Context, s *app.Session) error {
				return errOf(s.Connect(ctx, app.ConnectRequest{Peer: p.Names.ID, Note: values[0]}))
			},
			then: func() {
				m.chooseBox(contactsName)
				m.list.want = contact{peer: p.Names}.id()
			},
		})
		return false
	}
	m.openDialog(f.Add("Note", "", "say who you are (optional)"))
}
