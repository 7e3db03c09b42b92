package peers

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/safety"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/proto/access"
)

// Profile is what a person needs to recognise a peer.
type Profile struct {
	core.KnownPeer
	Names mailbox.Peer
	// SafetyWords are those of the newest verified key log, or nil without one.
	SafetyWords []string
	// DisplayName is what the peer called itself when it paired. It is untrusted.
	DisplayName string
	// KeyChange is the most serious pin event of the last week, or zero.
	KeyChange core.AuditEntry
	// Access is the decision for a message to the peer, and Advice says what is in its way, or is "".
	Access access.Decision
	Advice string
}

const keyChangeSeconds = 7 * 86400

// Profile returns what is stored about a peer, which may be only its ID.
func (s *Service) Profile(ctx context.Context, aceID string) (p Profile, err error) {
	if p.Names, err = s.Mailbox().PeerNames(ctx, aceID); err != nil {
		return p, err
	}
	if p.KnownPeer, err = s.Endpoint().KnownPeer(ctx, aceID); err != nil && !errors.Is(err, fault.UnknownPeer) {
		return p, err
	}
	log := p.Log
	if p.Request != nil && !p.Request.Damaged {
		if log, err = s.requesterLog(ctx, *p.Request, p.Log); err != nil {
			return p, err
		}
	}
	if log != nil {
		p.SafetyWords = safety.Of(aceID, log.LastHash()).Words
	}
	pairings, err := s.Endpoint().Pairings(ctx)
	if err != nil {
		return p, err
	}
	for _, pairing := range pairings {
		if pairing.Peer == aceID && pairing.DisplayName != "" {
			p.DisplayName = pairing.DisplayName
		}
	}
	if p.Access, err = s.Decide(ctx, aceID, access.Queue); err != nil {
		return p, err
	}
	if p.Advice, err = s.Obstacle(ctx, aceID); err != nil {
		return p, err
	}
	p.KeyChange, err = s.recentKeyChange(ctx, aceID)
	return p, err
}

// FetchProfile looks a peer up, which pins its key log and handle, and returns
// its profile.
func (s *Service) FetchProfile(ctx context.Context, aceID string) (Profile, error) {
	peer, err := s.Endpoint().Lookup(ctx, aceID)
	if err != nil {
		return Profile{}, err
	}
	if card := peer.Card; card != nil && card.Handle != "" {
		// A card only claims its handle. Resolving pins it if its relay agrees
		// (04#card-record); after a failure the peer is shown by its ID.
		_, host, _ := strings.Cut(card.Home, "://")
		_, _ = s.Endpoint().Resolve(ctx, descriptor.HandleAddress{Name: card.Handle, Host: host}.String())
	}
	return s.Profile(ctx, aceID)
}

// requesterLog returns the log that accepting a request would pin (05#flow step 3).
// That is the current pin if the request's log does not verify against it.
func (s *Service) requesterLog(ctx context.Context, r core.ContactRequest, pin *kel.State) (*kel.State, error) {
	log, options := pin, descriptor.Options{URLs: s.app.URLPolicy(s.Identity()), Pin: pin}
	err := s.Endpoint().Store().View(ctx, func(tx *store.Tx) error {
		held, ok, err := tx.Request(r.From, 0)
		if err != nil || !ok {
			return err
		}
		contact, err := delivery.DecodeRequest(held)
		if err != nil {
			return err
		}
		if source, err := contact.VerifySource(r.From, held.ReceivedAt, options); err == nil {
			log = source.State()
		}
		return nil
	})
	return log, err
}

func (s *Service) recentKeyChange(ctx context.Context, aceID string) (worst core.AuditEntry, err error) {
	bySeverity := []audit.Event{audit.PinExtended, audit.PinRecovered, audit.PinConflict}
	changes, err := s.Endpoint().Audit(ctx, core.AuditFilter{Peer: aceID, Events: bySeverity, Since: s.Now() - keyChangeSeconds})
	for _, c := range changes {
		if slices.Index(bySeverity, c.Event) >= slices.Index(bySeverity, worst.Event) {
			worst = c
		}
	}
	return worst, err
}
