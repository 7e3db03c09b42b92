package core

import (
	"context"
	"slices"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// FindOptions filters and pages the results of [Endpoint.Find].
type FindOptions struct {
	Tag     string // exact card tag, "" for any
	Profile string // exact profile ID, "" for any; unverified until the descriptor is looked up
	Cursor  string // FoundPage.Cursor to resume from, or "" to start
	Limit   int    // maximum entries, including refused ones; 0 means one non-empty page
}

// FoundPage is a page of the directory.
type FoundPage struct {
	Cards   []FoundCard
	Refused []error // one error for each omitted entry
	Cursor  string  // start of the next page, or "" after the last page
}

// FoundCard is a verified card record of a listed identity.
type FoundCard struct {
	*descriptor.CardBundle
	Name string // petname, "" for none
}

// maxEmptyPages is how many empty pages in a row Find follows. The official relay
// returns one, with a cursor, for every 1000 entries that do not match a filter.
const maxEmptyPages = 100

// Find searches the home relay's public directory and calls on with each page.
// It verifies every card record (07#descriptors-and-cards, 04#verification) and
// omits those that are invalid or should not have been listed. If on returns an
// error, Find stops and returns it.
//
// Codes: invalid_argument, relay_protocol_error if the directory is not sorted
// by ACE ID or has more than 100 empty pages in a row, and the relay codes
// (07#client-rules).
func (e *Endpoint) Find(ctx context.Context, o FindOptions, on func(FoundPage) error) error {
	if e.config.Relay == "" {
		return fault.New(fault.InvalidArgument, "cannot search the directory: no relay is configured")
	}
	f := &finding{Endpoint: e, options: o}
	for left := o.Limit; ; {
		seen, err := f.page(ctx, left, on)
		if err != nil {
			return err
		}
		if left -= seen; seen > 0 && left <= 0 || f.options.Cursor == "" {
			return nil
		}
	}
}

// finding is the state of one Find call.
type finding struct {
	*Endpoint
	options FindOptions // Cursor advances with each page
	last    string      // ACE ID of the last verified card
	empty   int         // number of empty pages since the last entry
}

// page reads one page and returns its entry count. A limit of 0 uses the relay's
// default.
func (f *finding) page(ctx context.Context, most int, on func(FoundPage) error) (seen int, err error) {
	now, err := f.now()
	if err != nil {
		return 0, err
	}
	limit := int64(min(most, wire.MaxInboxPage))
	served, err := f.client.Directory(ctx, f.config.Relay, relayapi.Directory{
		Tag: f.options.Tag, Profile: f.options.Profile, Cursor: f.options.Cursor, Limit: limit,
	})
	if err != nil {
		return 0, err
	}
	f.empty++
	if len(served.Cards) > 0 || served.Cursor == "" {
		f.empty = 0
	}
	switch n := len(served.Cards); {
	case f.empty > maxEmptyPages:
		return 0, fault.New(fault.RelayProtocolError, "the directory has more than %d empty pages in a row", maxEmptyPages)
	case limit > 0 && int64(n) > limit:
		return 0, fault.New(fault.RelayProtocolError, "the directory has %d entries on a page of at most %d", n, limit)
	}
	found := FoundPage{Cursor: served.Cursor}
	for _, entry := range served.Cards {
		if err := f.take(ctx, entry, &found, now); err != nil {
			return 0, err
		}
	}
	f.options.Cursor = served.Cursor
	return len(served.Cards), on(found)
}

// take verifies one entry and adds it to found. It returns only errors that must
// stop the whole search.
func (f *finding) take(ctx context.Context, entry wire.Value, found *FoundPage, now int64) error {
	bundle, err := f.node.AdoptListed(ctx, entry, now)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err == nil {
		err = f.belongs(bundle)
	}
	switch {
	case fault.CodeOf(err).Category() == fault.Local:
		return err
	case err != nil:
		found.Refused = append(found.Refused, err)
		return nil
	}
	// Requiring ascending order stops a relay from repeating entries forever.
	if bundle.ACEID <= f.last {
		return fault.New(fault.RelayProtocolError, "the directory is out of order: %s is listed after %s", bundle.ACEID, f.last)
	}
	f.last = bundle.ACEID
	card := FoundCard{CardBundle: bundle}
	err = f.store.View(ctx, func(tx *store.Tx) error {
		card.Name, err = tx.Name(bundle.ACEID)
		return err
	})
	found.Cards = append(found.Cards, card)
	return err
}

// belongs checks that a card belongs in this directory and matches the filter
// (07#descriptors-and-cards).
func (f *finding) belongs(b *descriptor.CardBundle) error {
	switch {
	case !b.Listed:
		return fault.New(fault.RelayProtocolError, "%s is not listed", b.ACEID)
	case b.Home != f.config.Relay:
		return fault.New(fault.RelayProtocolError, "the home of %s is another relay", b.ACEID)
	case f.options.Tag != "" && !slices.Contains(b.Card.Tags, f.options.Tag):
		return fault.New(fault.RelayProtocolError, "%s does not have the tag", b.ACEID)
	}
	return nil
}
