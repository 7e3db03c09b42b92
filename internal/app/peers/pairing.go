package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/safety"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/ownrelay"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

const (
	// awaitedFetchTimeout limits the fetch of a reply or request that a command needs.
	awaitedFetchTimeout = 10 * time.Second
	// pairingRetrySeconds is how often a waiting command retries the work of a pairing.
	pairingRetrySeconds = 30
)

// DisplayName returns the name that a pairing shows by default: the identity's handle,
// its local name if the user chose one, or the user's login name.
func (s *Service) DisplayName() string {
	id := s.Identity()
	for _, name := range []string{id.Settings.Handle, id.Name, s.app.Options.Process.Env("USER")} {
		if name != "" && name != "default" && (core.PairingNames{DisplayName: name}).Check() == nil {
			return name
		}
	}
	return ""
}

// CreateLink makes a pairing link. Without Replace, it refuses the petname of a contact
// that works with a [*core.NameConflict].
func (s *Service) CreateLink(ctx context.Context, o core.LinkOptions) (core.CreatedLink, error) {
	o.Petname, o.DisplayName = userinput.Trim(o.Petname), cmp.Or(userinput.Trim(o.DisplayName), s.DisplayName())
	if err := s.CheckHomeRelay(); err != nil {
		return core.CreatedLink{}, err
	}
	if err := o.Check(); err != nil {
		return core.CreatedLink{}, app.AsUsage(err)
	}
	holder, works, err := s.contactNamed(ctx, o.Petname)
	if err != nil {
		return core.CreatedLink{}, err
	}
	if works && !o.Replace && !s.HasLink(ctx, o.Petname) {
		conflict := fault.Wrapf(fault.InvalidArgument, &core.NameConflict{Name: o.Petname, Holder: holder}, "%s is already your contact", o.Petname)
		return core.CreatedLink{}, apperr.SetHint(app.AsUsage(conflict), "choose another name, or make a new link whose user takes over this one: %s",
			s.Command("pair "+quoteName(o.Petname)+" --replace"))
	}
	ctx, cancel := s.app.Deadline(ctx)
	defer cancel()
	made, err := s.app.LinkCodes(s.Endpoint()).Create(ctx, o, ownrelay.Request{Home: s.Relay(), Places: 1, Exists: s.HasLink(ctx, o.Petname), Create: s.Endpoint().CreateLink})
	if errors.Is(err, fault.InvalidArgument) {
		err = app.AsUsage(err)
	}
	return made, err
}

// CheckHomeRelay fails unless the session uses its home relay, which a link names.
func (s *Service) CheckHomeRelay() error {
	if s.Relay() == "" {
		return s.app.ErrNoRelay(s.Identity())
	}
	if s.app.IsTemporary(s.Identity(), s.Relay()) {
		return apperr.SetHint(apperr.Usagef("%s is not the home relay of %s", s.Relay(), s.Identity().Name),
			"leave out --relay, or move there first: %s", s.Command("identity move "+s.Relay()))
	}
	return nil
}

// contactNamed returns the peer with a petname, and whether messages can be sent to it.
func (s *Service) contactNamed(ctx context.Context, petname string) (peer string, works bool, err error) {
	err = s.Endpoint().Store().View(ctx, func(tx *store.Tx) error {
		peer, err = tx.PeerNamed(petname)
		return err
	})
	if err != nil || peer == "" {
		return "", false, err
	}
	c, permitted, err := s.Permitted(ctx, peer)
	return peer, permitted && c.State == view.StateAdmitted, err
}

// UsedLink returns the link for a petname if somebody has used it and the pairing is
// complete or awaits a decision. A repeated command continues with that link. A completed
// link does not count while there is an unused one.
func (s *Service) UsedLink(ctx context.Context, petname string) (link core.Pairing, found bool, err error) {
	peer, works, err := s.contactNamed(ctx, petname)
	if err != nil || petname == "" {
		return link, false, err
	}
	list, err := s.Endpoint().Pairings(ctx)
	list = slices.DeleteFunc(list, func(p core.Pairing) bool { return p.Joining || p.Petname != store.NormalName(petname) })
	if i := slices.IndexFunc(list, func(p core.Pairing) bool { return p.State == core.PairingConfirming }); i >= 0 {
		return list[i], true, err
	}
	if !works || slices.ContainsFunc(list, func(p core.Pairing) bool { return p.State == core.PairingWaiting }) {
		return link, false, err
	}
	for _, p := range slices.Backward(list) {
		if p.Peer == peer && (p.State == core.PairingPaired || p.State == core.PairingAnswering) {
			return p, true, err
		}
	}
	return link, false, err
}

// heldLinks returns the links that a peer has used and that await the owner's decision,
// oldest first.
func heldLinks(ctx context.Context, e *core.Endpoint, peer string) ([]core.Pairing, error) {
	list, err := e.Pairings(ctx)
	return slices.DeleteFunc(list, func(p core.Pairing) bool { return p.Peer != peer || p.State != core.PairingConfirming }), err
}

// Naming is the petname that a peer gets if the owner accepts its request.
type Naming struct {
	Peer     string
	Name     string             // "" unless the request came with a link for a name
	Conflict *core.NameConflict // nil if no existing petname changes
}

// FindNaming returns what the owner must be told before accepting a peer's request.
func (s *Service) FindNaming(ctx context.Context, peer string) (n Naming, err error) {
	links, err := heldLinks(ctx, s.Endpoint(), peer)
	i := slices.IndexFunc(links, func(p core.Pairing) bool { return p.Petname != "" })
	if err != nil || i < 0 {
		return Naming{Peer: peer}, err
	}
	n = Naming{Peer: peer, Name: links[i].Petname}
	n.Conflict, err = s.Endpoint().FindNameConflict(ctx, peer, n.Name)
	return n, err
}

// Describe returns the effect of [Naming.Accept] on the petnames, in sentences.
func (n Naming) Describe() string {
	if n.Name == "" {
		return ""
	}
	text := "This peer used your link for " + n.Name + ", and gets that name if you accept."
	if c := n.Conflict; c != nil && c.OldName != "" {
		text += " You know it as " + c.OldName + ", and it loses that name."
	}
	if c := n.Conflict; c != nil && c.Holder != "" {
		text += " " + view.ShortID(c.Holder) + " loses the name " + n.Name + "."
	}
	return text
}

// Accept names the peer and accepts its request. Call it once the owner has agreed to what
// [Naming.Describe] says.
func (n Naming) Accept(ctx context.Context, s *Service) (core.Contact, error) {
	current, err := s.FindNaming(ctx, n.Peer)
	if err != nil {
		return core.Contact{}, err
	}
	if current.Name != "" && current.Describe() != n.Describe() {
		return core.Contact{}, apperr.SetHint(apperr.Usagef("the names have changed since you were asked"), "accept again to see what changes now")
	}
	warn := s.lostRules(ctx, n.Peer, current.Name)
	c, _, err := s.Endpoint().Contact(ctx, n.Peer)
	// A contact's request may be gone, because its next permit renewal replaces it.
	if err == nil && current.Name != "" && (current.Conflict != nil || c.State == view.StateAdmitted) {
		defer s.WarnOfPolicy(ctx) // a rule may use the old name
		err = s.Endpoint().MoveName(ctx, n.Peer, n.Name)
	}
	if err != nil {
		return core.Contact{}, err
	}
	if c, err = s.AcceptRequest(ctx, n.Peer, ""); err == nil {
		warn()
	}
	return c, err
}

// CancelPairing cancels the pairing with an ID, or the unfinished one for a petname, and
// closes the card if nothing else keeps it open.
func (s *Service) CancelPairing(ctx context.Context, typed string) (core.Pairing, error) {
	list, err := s.Endpoint().Pairings(ctx)
	if err != nil {
		return core.Pairing{}, err
	}
	id := userinput.Word(typed)
	if p, ok := unfinishedNamed(list, userinput.Trim(typed)); ok {
		id = p.ID
	} else if p, ok := newestNamed(list, userinput.Trim(typed)); ok && p.State == core.PairingPaired {
		id = p.ID
	} else if open, err := s.openRoomLink(ctx, list, userinput.Trim(typed)); err != nil {
		return core.Pairing{}, err
	} else if open != "" {
		id = open
	}
	if !slices.ContainsFunc(list, func(p core.Pairing) bool { return p.ID == id }) { // typed may be a link, so do not quote it
		return core.Pairing{}, apperr.SetHint(apperr.Usagef("no link has that ID, and no unused one has that name"), "list them: %s", s.Command("pair --list"))
	}
	p, err := s.Endpoint().CancelPairing(ctx, id)
	if in, found := s.roomOf(ctx, p); found && (errors.Is(err, fault.InvalidArgument) || p.State == core.PairingUsed) {
		return p, s.usedRoomLinkError(p, in)
	}
	if errors.Is(err, fault.InvalidArgument) {
		return p, s.usedLinkError(ctx, p)
	}
	if err == nil {
		s.advancePairings(ctx)
	}
	return p, err
}

// usedLinkError explains why a pairing that has admitted a peer cannot be cancelled.
func (s *Service) usedLinkError(ctx context.Context, p core.Pairing) error {
	revoke := s.Command("contact revoke " + p.Peer)
	if p.Joining {
		return apperr.SetHint(apperr.Usagef("you have already used this link, which %s made", p.Peer), "to end the contact: %s", revoke)
	}
	who := p.Peer
	if p.DisplayName != "" {
		who += fmt.Sprintf(", who gave the unverified name %q", p.DisplayName)
	}
	used := apperr.Usagef("the link was already used by %s", who)
	again := s.Command("pair --confirm")
	if p.Petname != "" {
		again = s.Command("pair " + quoteName(p.Petname) + " --replace --confirm")
	}
	if c, _, err := s.Endpoint().Contact(ctx, p.Peer); err == nil && c.State != view.StateAdmitted {
		return apperr.SetHint(used, "that peer is no longer your contact; to make a new link: %s", again)
	}
	return apperr.SetHint(used, "if that is the wrong person, run %s, and then make a new link: %s", revoke, again)
}

func unfinishedNamed(list []core.Pairing, petname string) (core.Pairing, bool) {
	return newestNamed(slices.DeleteFunc(slices.Clone(list), func(p core.Pairing) bool { return !p.Unfinished() }), petname)
}

func newestNamed(list []core.Pairing, petname string) (core.Pairing, bool) {
	for _, p := range slices.Backward(list) {
		if p.Petname != "" && p.Petname == store.NormalName(petname) {
			return p, true
		}
	}
	return core.Pairing{}, false
}

// advancePairings does the work that a change of a pairing has made due.
func (s *Service) advancePairings(ctx context.Context) {
	ctx, cancel := s.app.Deadline(ctx)
	defer cancel()
	pairingErr := s.Endpoint().AdvancePairings(ctx)
	upkeepErr := s.Endpoint().FeatureHost().Turn(ctx)
	if err := cmp.Or(pairingErr, upkeepErr); err != nil && !errors.Is(err, context.Canceled) {
		s.app.Warn("a step of pairing failed, and the next ace pull or listener repeats it: %v", err)
	}
}

// AwaitPairing receives until a pairing is finished. If confirm is not nil, it is called
// once when the joiner's request needs a decision. The error names the cause of a failed
// pairing.
func (s *Service) AwaitPairing(ctx context.Context, id string, confirm func(core.Pairing) error) (p core.Pairing, err error) {
	retry := s.NewPairingRetry(ctx)
	err = s.Await(ctx, func(checking context.Context) (done bool, err error) {
		if p, _, err = s.Endpoint().Pairing(checking, id); err != nil || !p.Unfinished() {
			return true, err
		}
		if ask := confirm; p.State == core.PairingConfirming && ask != nil {
			confirm = nil
			return false, ask(p)
		}
		retry(p.State)
		return false, nil
	})
	if err != nil {
		return p, err
	}
	s.advancePairings(ctx)
	return p, s.PairingError(p)
}

// NewPairingRetry returns the function that a command calls with the state of a pairing while
// it waits. The function repeats the work that is due, and warns once of each failure.
func (s *Service) NewPairingRetry(ctx context.Context) func(state string) {
	var reported string
	next, last := s.Now()+pairingRetrySeconds, ""
	return func(state string) {
		if state != last && state == core.PairingAnswering { // the reply is in flight
			next = s.Now() + 3
		}
		last = state
		if s.Now() < next {
			return
		}
		next = s.Now() + pairingRetrySeconds
		if err := s.keepPairing(ctx); err != nil && err.Error() != reported && ctx.Err() == nil {
			reported = err.Error()
			s.app.Warn("%s", strings.TrimSuffix(fmt.Sprintf("still trying: %v; %s", err, apperr.NetworkHint(err)), "; "))
		}
	}
}

// keepPairing is the periodic work of a command that may wait for days.
func (s *Service) keepPairing(ctx context.Context) error {
	ctx, cancel := s.app.Deadline(ctx)
	defer cancel()
	if claim, _ := s.Endpoint().ClaimUpkeep(ctx); claim.Due {
		_, _ = s.Endpoint().Upkeep(ctx) // the next run repeats what fails
	}
	return s.Endpoint().AdvancePairings(ctx)
}

// PairingError returns the error for a pairing that has failed, and otherwise nil.
func (s *Service) PairingError(p core.Pairing) error {
	if p.Unfinished() || p.State == core.PairingPaired {
		return nil
	}
	if p.Joining && p.ForRoom {
		return apperr.SetHint(app.LinkError(p.State, p.ExpiresAt), "ask for a new link, which the room's owner makes with ace room invite")
	}
	if p.Joining {
		return app.LinkError(p.State, p.ExpiresAt)
	}
	again := s.Command(strings.TrimSpace("pair " + quoteName(p.Petname)))
	if p.State == core.PairingExpired {
		return apperr.SetHint(fault.New(fault.Expired, "the link expired unused"), "make a new one: %s", again)
	}
	return apperr.SetHint(fault.New(fault.NotPermitted, "the link was %s, and no longer works", p.State), "to make a new one: %s", again)
}

// DescribePairing returns a pairing with the peer's current petname and the safety words.
func (s *Service) DescribePairing(ctx context.Context, p core.Pairing) (view.PairingResult, error) {
	r := s.PairingResult(ctx, p)
	if p.Peer == "" {
		return r, nil
	}
	var roomName *string
	if p.ForRoom {
		roomName = r.PeerName
	}
	peer, err := s.Profile(ctx, p.Peer)
	if !p.Unfinished() {
		r.PeerName = cmp.Or(view.OrNull(peer.Names.Petname), roomName)
	}
	if peer.SafetyWords != nil {
		r.SafetyWords = peer.SafetyWords
		r.OwnSafetyWords = safety.Of(s.ACEID(), s.Keys().Identity.State().LastHash()).Words
	}
	return r, err
}

// PeerArgument returns how a hint names a peer: by its petname, or else by its ACE ID.
func (s *Service) PeerArgument(ctx context.Context, aceID string) string {
	names, _ := s.Mailbox().PeerNames(context.WithoutCancel(ctx), aceID) // the ID works too
	return cmp.Or(quoteName(names.Petname), aceID)
}

func quoteName(petname string) string {
	if petname == "" {
		return ""
	}
	return view.ShellQuote(petname)
}

// fetchAwaited fetches from the relay because a command needs a contact packet that may be
// waiting there. It does nothing if another process receives.
func (s *Service) fetchAwaited(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, awaitedFetchTimeout)
	defer cancel()
	if s.Relay() == "" {
		return
	}
	// The caller's own error explains what is still missing.
	if r, _ := s.Fetch(ctx, 0, nil); r.Delivered > 0 {
		s.app.Say("fetched %s; see ace inbox", view.Count(r.Delivered, "message"))
	}
}

// undecidedName marks the error for a petname that waits for a pairing. No other meaning
// of the word, such as a handle, may take the place of that name.
type undecidedName struct{ error }

func (e undecidedName) Unwrap() error { return e.error }

func isUndecidedName(err error) bool { return errors.As(err, new(undecidedName)) }

// resolvePairing resolves a petname that an unfinished pairing will give. The name of a
// link, or one that a join takes from another peer, resolves only once it is bound.
// It returns "" and no error for any other name.
func (s *Service) resolvePairing(ctx context.Context, typed string) (string, error) {
	list, err := s.Endpoint().Pairings(ctx)
	p, ok := unfinishedNamed(list, userinput.Trim(typed))
	if err != nil || !ok {
		return "", err
	}
	if p.State == core.PairingWaiting {
		s.fetchAwaited(ctx)
		if p, _, err = s.Endpoint().Pairing(ctx, p.ID); err != nil {
			return "", err
		}
	}
	holder, _, err := s.contactNamed(ctx, p.Petname)
	if err != nil {
		return "", err
	}
	again := s.Command("pair " + quoteName(p.Petname))
	switch {
	case s.PairingError(p) != nil:
		return "", s.PairingError(p)
	case p.Petname == "": // the name went to another peer during the fetch
		return "", nil
	case p.State == core.PairingConfirming:
		return "", apperr.SetHint(undecidedName{fault.New(fault.UnknownPeer, "%s has used your link, and you have not decided whether that is %s", p.Peer, p.Petname)},
			"to see who it is and decide: %s", again)
	case p.Joining && p.Unfinished() && holder != "" && holder != p.Peer:
		return "", apperr.SetHint(undecidedName{fault.New(fault.UnknownPeer, "the name %s moves to the maker of a link, who has not answered yet", p.Petname)},
			"try again after they have answered, or stop joining: %s; for the peer that had the name before, give %s", s.Command("pair --cancel "+p.ID), holder)
	case p.Peer != "":
		return p.Peer, nil
	}
	hint := fmt.Sprintf("%s must run ace join with it; to see the link again and wait: %s", p.Petname, again)
	if holder != "" {
		hint += "; for the peer that had the name before, give " + holder
	}
	return "", apperr.SetHint(undecidedName{fault.New(fault.UnknownPeer, "%s has not used your link yet", p.Petname)}, "%s", hint)
}

// HasLink reports whether a pairing for a petname is unfinished.
func (s *Service) HasLink(ctx context.Context, petname string) bool {
	list, _ := s.Endpoint().Pairings(ctx) // the caller's next step reports a broken store
	_, ok := unfinishedNamed(list, petname)
	return ok
}
