package presence

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Handle returns this identity's handle address, or "".
func (s *Service) Handle() string {
	if s.config.Card.Handle == "" {
		return ""
	}
	_, host, _ := strings.Cut(s.config.Relay, "://")
	return descriptor.HandleAddress{Name: s.config.Card.Handle, Host: host}.String()
}

// PublishCard publishes the card record at the home relay (04#card-record).
func (p *Publication) PublishCard(ctx context.Context) error {
	return p.at(ctx, []string{p.config.Relay}, p.publishCardAt)
}

func (p *Publication) publishCardAt(ctx context.Context, home string) error {
	served, err := p.served(ctx, home, p.client.Card)
	if err != nil {
		return err
	}
	var card *descriptor.CardBundle
	var fresh bool
	err = p.store.Update(ctx, func(tx *store.Tx) (err error) {
		card, fresh, err = p.prepareCard(tx, p.issuedAt(served, "card"))
		return err
	})
	if err != nil {
		return p.clockCause(ctx, err)
	}
	if !fresh && served.Equal(card.Value()) {
		return p.confirmCard(ctx, card.IssuedAt)
	}
	err = p.registered(ctx, home, func() error { return p.client.PutCard(ctx, home, card.Raw()) })
	if err != nil {
		p.noteHandleRefusal(ctx, served, err)
		return p.clockCause(ctx, err)
	}
	p.done.Card = true
	return p.confirmCard(ctx, card.IssuedAt)
}

// noteHandleRefusal records that the relay has refused a card record, unless the one that it
// serves has the handle already.
func (p *Publication) noteHandleRefusal(ctx context.Context, served wire.Value, failure error) {
	answer, ok := errors.AsType[*fault.Error](failure)
	if !ok || answer.Status == 0 {
		return
	}
	record, _ := served.Get("card")
	member, _ := record.Get("handle")
	if handle, _ := member.AsString(); handle == p.config.Card.Handle {
		return
	}

	refusal := store.HandleRefusal{Handle: p.Handle(), Taken: answer.Remote == string(relayapi.HandleTaken)}
	if answer.RetryAfter > 0 {
		refusal.RetryAt = p.now + min(answer.RetryAfter, wire.OfflineWindowSeconds)
	}
	// The caller reports the refusal even if it cannot be recorded.
	_ = p.store.Update(ctx, func(tx *store.Tx) error { return tx.Observations().SetHandleRefusal(refusal) })
}

// prepareCard returns the card record to publish. It must be signed again after
// every dlg event (04#card-record). Codes: invalid_argument for a handle other
// than the one claimed at that relay, those of [descriptor.BuildCard].
func (p *Publication) prepareCard(tx *store.Tx, served int64) (card *descriptor.CardBundle, fresh bool, err error) {
	own, ok, err := tx.Own(store.OwnCard)
	if err != nil {
		return nil, false, err
	}
	if ok {
		if card, err = descriptor.DecodeStoredCard(own.Raw); err != nil {
			return nil, false, err
		}
	}
	record := p.cardRecord()
	if record.Contact, err = p.config.Node().CardContact(tx, record.Contact, p.now); err != nil {
		return nil, false, err
	}
	if own.Relay == record.Home && card.Handle != "" && card.Handle != record.Handle {
		// 04#card-record: a handle cannot change while the home relay stays the same.
		return nil, false, fault.New(fault.InvalidArgument, "the handle %q is permanent at this relay and cannot be changed to %q", card.Handle, record.Handle)
	}
	if card != nil && !p.force && card.IssuedAt >= served && sameCard(card.CardRecord, record) &&
		card.KELEnd() == p.config.Identity.State().LastHash() && !tooFarAhead(card.IssuedAt, p.now) {
		return card, false, nil
	}
	if card, err = descriptor.BuildCard(p.config.Identity, record, p.now, p.previous(own, served), p.options()); err != nil {
		return nil, false, err
	}
	return card, true, tx.SetOwn(store.OwnCard, store.Document{IssuedAt: card.IssuedAt, Raw: card.Raw()})
}

// cardAsSet returns the stored card record as the owner set it: closed, if it is open
// only for expected requests. The relay is as for OwnCard.
func (s *Service) cardAsSet(ctx context.Context) (record descriptor.CardRecord, relay string, err error) {
	card, relay, err := s.OwnCard(ctx)
	if err != nil || card == nil {
		return record, relay, err
	}
	record = card.CardRecord
	err = s.store.View(ctx, func(tx *store.Tx) error {
		opened, _, err := tx.CardOpened()
		if opened {
			record.Contact = descriptor.ContactClosed
		}
		return err
	})
	return record, relay, err
}

// cardRecord returns the card record that the owner has set.
func (s *Service) cardRecord() descriptor.CardRecord {
	record := s.config.Card
	record.Home = s.listedRelays()[0]
	return record
}

// isCardCurrent reports whether the home relay has confirmed a card record that is signed
// under the current log.
func (s *Service) isCardCurrent(own store.Document) bool {
	if own.Relay != s.config.Relay {
		return false
	}
	card, err := descriptor.DecodeStoredCard(own.Raw)
	return err == nil && card.KELEnd() == s.config.Identity.State().LastHash()
}

// sameCard compares the content of two records, ignoring issuer and time.
func sameCard(a, b descriptor.CardRecord) bool {
	return a.Home == b.Home && a.Handle == b.Handle && a.Contact == b.Contact && a.Listed == b.Listed &&
		a.Card.Description == b.Card.Description && a.Card.Image == b.Card.Image &&
		slices.Equal(a.Card.Tags, b.Card.Tags) && slices.Equal(a.Pay, b.Pay) && slices.Equal(a.ERC8004, b.ERC8004)
}

// confirmCard is confirmDescriptor for the card record and the home relay.
func (p *Publication) confirmCard(ctx context.Context, issuedAt int64) error {
	return p.store.Update(ctx, func(tx *store.Tx) error {
		own, _, err := tx.Own(store.OwnCard)
		// A card record that the relay lost is still marked as published; see
		// markRelayStateLost.
		if err != nil || own.IssuedAt != issuedAt || own.Relay == p.config.Relay && !p.done.Card {
			return err
		}
		if err := tx.AddAudit(store.Audit{At: p.now, Event: audit.CardPublished, Relay: p.config.Relay}); err != nil {
			return err
		}
		if err := tx.Observations().SetHandleRefusal(store.HandleRefusal{}); err != nil {
			return err
		}
		own.Relay = p.config.Relay
		return tx.SetOwn(store.OwnCard, own)
	})
}

// OwnCard returns this identity's most recently signed card record, or nil, and
// the URL of the relay that accepted it, or "".
func (s *Service) OwnCard(ctx context.Context) (card *descriptor.CardBundle, relay string, err error) {
	var own store.Document
	err = s.store.View(ctx, func(tx *store.Tx) (err error) {
		own, _, err = tx.Own(store.OwnCard)
		return err
	})
	if err != nil || own.Raw == nil {
		return nil, "", err
	}
	card, err = descriptor.DecodeStoredCard(own.Raw)
	return card, own.Relay, err
}
