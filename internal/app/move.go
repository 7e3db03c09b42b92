package app

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Move is a checked change of an identity's relays.
type Move struct {
	core.MovePlan
	To     string // URL of the home relay afterwards
	Handle string // the handle to claim there, without its host, or ""
	Added  string // the relay of [Session.PlanAddRelay], or ""

	more      []string // the other relays afterwards
	keepsHome bool
	before    Identity // with the settings to return to
	current   string   // the configured relay before the move
	followDev bool
}

// MoveResult is what [Session.Move] did after publishing at the new relay.
type MoveResult struct {
	Upkeep  core.UpkeepReport
	Untold  int             // contacts that could not be told yet
	Fetched core.PullReport // from the former relay
	// FetchErr says why the former relay was not drained. It has the code lock_busy
	// if another process is receiving.
	FetchErr error
}

// PlanMove switches the session to another relay and checks that the identity can
// move there. It saves nothing. A nil handle keeps the current one.
func (s *Session) PlanMove(ctx context.Context, relay string, handle *string) (m Move, err error) {
	a := s.app
	m = Move{before: *s.Identity(), current: s.Relay(), followDev: userinput.Trim(relay) == RelayDev}
	if m.To, err = a.RelayURL(relay, a.Loopback(&m.before)); err != nil {
		return m, err
	}
	if given := a.Options.Relay; given != "" && m.current != m.To {
		a.Warn("--relay or ACE_RELAY selects %s; remove it after the move, or commands keep using that relay", given)
	}
	if m.more, err = a.moreRelays(&m.before); err != nil {
		return m, err
	}
	m.more = without(m.more, m.To)
	moved := m.before
	moved.Settings.MoreRelays = m.more
	if handle != nil {
		moved.Settings.Handle = *handle
	}
	m.Handle = moved.Settings.Handle
	if err := config.CheckHandleRelay(m.Handle, m.To); err != nil {
		return m, apperr.SetHint(err, "to move without a handle, pass --no-handle")
	}
	s.movingTo = m.To
	if err := s.useRelay(ctx, &moved, m.To); err != nil {
		return m, err
	}
	ctx, cancel := a.Deadline(ctx)
	defer cancel()
	if m.MovePlan, err = s.Endpoint().PlanMove(ctx); err != nil {
		return m, s.explainMove(m, err)
	}
	return m, nil
}

// useRelay reopens the session with the given settings and home relay.
func (s *Session) useRelay(ctx context.Context, id *Identity, relay string) error {
	s.app.Options.Relay = relay
	return s.load(ctx, id, s.Keys(), nil)
}

// explainMove adds a hint to an error that has left the identity at its old relay.
func (s *Session) explainMove(m Move, err error) error {
	switch {
	case HandleTaken(err):
		return apperr.SetHint(err, "choose another handle: %s", s.Command("identity move "+m.To+" --handle NAME"))
	case fault.CodeOf(err).Category() == fault.Transient && m.keepsHome:
		return apperr.DefaultHint(err, "your relays have not changed; try again later")
	case fault.CodeOf(err).Category() == fault.Transient:
		return apperr.DefaultHint(err, "the identity has not moved; check the URL, or try again later")
	}
	return err
}

// Move publishes at the new relays, saves them, tells the contacts and
// fetches what waits at the former relay. If publishing or saving fails, the identity
// stays where it was. Later failures are in the result, and upkeep retries them.
func (s *Session) Move(ctx context.Context, m Move, on func(core.Event)) (r MoveResult, err error) {
	a := s.app
	published, err := s.publish(ctx, core.PublishOptions{})
	if err == nil {
		err = s.checkAdded(ctx, m, published)
	}
	if err == nil {
		err = a.saveMove(m)
	}
	if err != nil {
		s.undoMove(context.WithoutCancel(ctx), m)
		return r, s.explainMove(m, err)
	}
	// Contacts are told first, so that fewer packets arrive after the fetch.
	if r.Upkeep, err = s.Endpoint().Upkeep(ctx); err != nil {
		return r, apperr.SetHint(cmp.Or(context.Cause(ctx), err), "the identity has moved; run the same command again to tell the remaining contacts")
	}
	fetching, stop := a.Deadline(ctx)
	defer stop()
	if !m.keepsHome || m.From != "" {
		r.Fetched, r.FetchErr = s.Endpoint().PullFormer(fetching, on)
	}
	if errors.Is(r.FetchErr, fault.LockBusy) && !m.keepsHome && a.Config().Identities[m.before.Name].Relay != "" {
		a.Warn("restart the running listener: it does not reload the relay from the configuration")
	}
	s.sendFileParts(ctx) // recipients download only from the relays that the descriptor lists
	status, err := s.Endpoint().Status(context.WithoutCancel(ctx), core.StatusOptions{Offline: true})
	r.Untold = status.Untold
	return r, err
}

// undoMove publishes at the old relay again. Otherwise the next contact packet would
// carry the descriptor that was signed for the new one.
func (s *Session) undoMove(ctx context.Context, m Move) {
	if m.current == m.To && slices.Equal(m.more, m.before.Settings.MoreRelays) {
		return
	}
	err := s.useRelay(ctx, &m.before, m.current)
	if err == nil && m.current == "" {
		_, err = s.Endpoint().LocalAgent(ctx)
	} else if err == nil {
		_, err = s.Publish(ctx, core.PublishOptions{Unasked: true})
	}
	if err != nil && !errors.Is(err, core.ErrWithdrawn) {
		s.app.Warn("could not publish at %s again (%v); when it is back, run ace publish", m.current, err)
	}
}

// saveMove stores the new relay in the identity's settings. If the configuration
// overrides the relay, it changes that too.
func (a *App) saveMove(m Move) error {
	if m.keepsHome {
		return a.saveRelays(m)
	}
	id := m.before
	if override := a.Config().Identities[id.Name].Relay; override != "" && override != m.To {
		files := a.ConfigFiles()
		path, key := files[len(files)-1], tomlfile.Key{"identities", id.Name, "relay"}
		if _, err := config.Set(path, key, m.To); err != nil {
			return apperr.SetHint(err, "set %s to %s in the configuration yourself, then run the command again", key, m.To)
		}
		a.Say("changed %s in %s", key, path)
	}
	return a.ChangeSettings(&id, func(s *config.Settings) error {
		s.Relay, s.Handle, s.FollowDev = m.To, m.Handle, m.followDev && s.Dev
		s.MoreRelays = m.more
		return nil
	})
}
