package app

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// Relays returns the URLs of the identity's relays, the home relay first.
func (s *Session) Relays() []string { return s.Endpoint().Relays() }

// moreRelays returns the canonical URLs of an identity's relays other than its home.
func (a *App) moreRelays(id *Identity) (urls []string, err error) {
	for _, given := range id.Settings.MoreRelays {
		url, err := a.relayFor(id, given)
		if err != nil {
			return nil, err
		}
		urls = append(urls, url)
	}
	return urls, nil
}

// PlanAddRelay is [Session.PlanMove] for one more relay. The first relay of an identity
// becomes its home. Adding a relay again only repeats the steps of [Session.Move].
func (s *Session) PlanAddRelay(ctx context.Context, relay string) (Move, error) {
	if s.Relay() == "" {
		return s.PlanMove(ctx, relay, nil)
	}
	a := s.app
	url, err := a.relayFor(s.Identity(), relay)
	if err != nil {
		return Move{}, err
	}
	relays := s.Relays()
	if !slices.Contains(relays, url) {
		relays = append(relays, url)
	}
	if len(relays) > core.MaxRelays {
		return Move{}, apperr.SetHint(apperr.Usagef("an identity can have at most %d relays", core.MaxRelays),
			"remove one first: %s", s.Command("identity relay remove URL"))
	}
	asking, cancel := a.Deadline(ctx)
	defer cancel()
	if _, err := a.AskHealth(asking, url, a.URLPolicy(s.Identity())); err != nil {
		return Move{}, apperr.DefaultHint(fmt.Errorf("%s: %w", url, err), "the relay was not added; check the URL, or try again later")
	}
	m, err := s.planRelays(ctx, relays[1:])
	m.Added = url
	return m, err
}

// PlanRemoveRelay is [Session.PlanMove] for leaving a relay other than the home relay.
func (s *Session) PlanRemoveRelay(ctx context.Context, relay string) (Move, error) {
	id, relays := s.Identity(), s.Relays()
	url, err := s.app.relayFor(id, relay)
	switch {
	case err != nil:
		return Move{}, err
	case !slices.Contains(relays, url):
		return Move{}, apperr.SetHint(apperr.Usagef("%s is not a relay of %s", url, view.Identity(id.Name)), "see %s", s.Command("identity relay list"))
	case len(relays) == 1:
		return Move{}, apperr.SetHint(apperr.Usagef("%s is the only relay of %s", url, view.Identity(id.Name)),
			"replace it with %s, or leave it with %s", s.Command("identity move URL"), s.Command("unpublish"))
	case url == relays[0]:
		return Move{}, apperr.SetHint(apperr.Usagef("%s is the home relay, which holds your card and handle", url),
			"leave it by making another relay your home: %s", s.Command("identity move "+relays[1]))
	}
	m, err := s.planRelays(ctx, without(relays[1:], url))
	m.From = url
	return m, err
}

// planRelays switches the session to other relays beside the same home.
func (s *Session) planRelays(ctx context.Context, more []string) (m Move, err error) {
	m = Move{To: s.Relay(), Handle: s.Identity().Settings.Handle, before: *s.Identity(), current: s.Relay(), more: more, keepsHome: true}
	if s.app.IsTemporary(&m.before, m.To) {
		return m, apperr.SetHint(apperr.Usagef("--relay or ACE_RELAY selects %s, which is not the home relay of %s", m.To, m.before.Name),
			"remove that setting, and run the command again")
	}
	changed := m.before
	changed.Settings.MoreRelays = more
	if err := s.load(ctx, &changed, s.Keys(), nil); err != nil {
		return m, err
	}
	contacts, err := s.Endpoint().Contacts(ctx)
	for _, c := range contacts {
		if c.State == view.StateAdmitted && !slices.Equal(more, m.before.Settings.MoreRelays) {
			m.Contacts++
		}
	}
	return m, err
}

// checkAdded fails unless the relay that a move adds has accepted the descriptor.
func (s *Session) checkAdded(ctx context.Context, m Move, p core.Published) error {
	if m.Added == "" || p.Missed == nil {
		return nil
	}
	status, err := s.Endpoint().Status(ctx, core.StatusOptions{Offline: true})
	if err != nil || slices.ContainsFunc(status.Relays, func(r core.RelayStatus) bool { return r.URL == m.Added && r.Published }) {
		return err
	}
	err = fmt.Errorf("the relay was not added: %w", p.Missed)
	// The descriptor lists all relays, and only a development relay accepts an http URL in it.
	plain := slices.IndexFunc(s.Relays(), func(url string) bool { return strings.HasPrefix(url, "http://") })
	if plain >= 0 && strings.HasPrefix(m.Added, "https://") && apperr.RemoteIs(p.Missed, fault.InvalidAuthorization) {
		address := RelayAddress(m.Added, s.app.relayKeys(m.before.Settings, m.Added)[m.Added])
		return apperr.SetHint(err, "only a development relay accepts an identity that also uses %s; to move instead, run %s",
			s.Relays()[plain], s.app.CommandLine(m.before.Name, "identity move "+address))
	}
	return err
}

// saveRelays is [App.saveMove] for a move that keeps the home relay.
func (a *App) saveRelays(m Move) error {
	return a.ChangeSettings(&m.before, func(s *config.Settings) error {
		s.MoreRelays = m.more
		return nil
	})
}

// without returns a copy of urls without one, or nil if none is left.
func without(urls []string, url string) (rest []string) {
	for _, u := range urls {
		if u != url {
			rest = append(rest, u)
		}
	}
	return rest
}
