// Package diagnosis finds what keeps an identity from sending or receiving. [Examine]
// returns one list of findings, which ace status, ace why, ace doctor and the TUI render.
// It changes nothing at a relay, and in the store only the record of what the relays serve.
// An [Observer] collects what has happened to a message, from which package access concludes the cause.
//
// To add a finding, write a check and list it in [checks].
package diagnosis

import (
	"context"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature"
)

// checks run in this order, which is the order of the findings. Each reads the
// examination and the store, and calls [exam.add] for what it finds.
var checks = []func(*exam, *store.Tx) error{
	(*exam).checkKey,
	(*exam).checkDescriptor,
	(*exam).checkInstallations,
	(*exam).checkOwnEntry,
	(*exam).checkHandle,
	(*exam).checkMove,
	(*exam).checkBlocks,
	(*exam).checkPermits,
	(*exam).checkRefusedFiles,
	(*exam).checkDownloads,
	(*exam).checkBodyLimits,
	(*exam).checkDelays,
	(*exam).checkReceipts,
	(*exam).checkRelays,
	(*exam).checkRegistration,
	(*exam).checkAddresses,
}

// Endpoint holds the parts of an endpoint that a diagnosis reads.
type Endpoint struct {
	Identity *kel.Identity
	Store    *store.Store
	Presence *presence.Service
	Node     *delivery.Node
	Client   *relayclient.Client
	Profiles *profile.Set
	Features *feature.Host
	Relay    string // the home relay, or ""
	MeshOnly bool   // links are the only route
	// RelayKeys maps the URL of a self-signed relay to the fingerprint of its key.
	RelayKeys map[string]string
	// ListNeighbours returns the linked mesh nodes. It is nil without a mesh.
	ListNeighbours func(context.Context) []string
}

// Options configures [Examine]. core.StatusOptions documents the fields.
type Options struct {
	Offline       bool
	Contacts      bool
	Installations bool
}

// Report is the result of [Examine]: the facts, and the findings that follow from them.
type Report struct {
	Relays            []presence.RelayStatus // the home relay first
	Answer            presence.Answer        // zero unless the relays were asked
	Descriptor        Descriptor
	Move              presence.MoveStatus // zero for an unregistered identity
	Withdrawn         bool                // the owner has unregistered the identity
	UnconfirmedBlocks int
	Findings          []*Finding

	entryMissing bool // the relays do not serve the descriptor that they have accepted
}

// Descriptor describes the last descriptor that a relay accepted. It is zero if there is none.
type Descriptor struct {
	Relay     string
	ExpiresAt int64
	Stale     bool // it has not expired, but the log has changed since it was signed
}

// exam is the state of one examination.
type exam struct {
	Endpoint
	Report
	options  Options
	now      int64
	observer Observer
	permits  []delivery.KeptPermit // read only with Options.Contacts
}

// Examine reads the store, asks the identity's relays unless o.Offline is set, and runs
// the checks. A relay that fails or misses ctx's deadline is a finding, not an error.
func Examine(ctx context.Context, e Endpoint, o Options, now int64) (Report, error) {
	x := &exam{Endpoint: e, options: o, now: now}
	err := e.Store.View(ctx, x.read)
	if err == nil && o.Contacts {
		x.permits, err = e.Node.Permits(ctx, now)
	}
	if err == nil && !o.Offline {
		x.Answer, err = e.Presence.Ask(ctx, x.Relays, now)
	}
	if err == nil && o.Installations && x.Answer.Registered {
		_ = x.lookUpOwnEntry(ctx) // a store that cannot be written must not stop a diagnosis
	}
	if err != nil {
		return x.Report, err
	}
	// An unresponsive relay may have used up the deadline.
	err = e.Observe(context.WithoutCancel(ctx), now, func(observer Observer) error {
		x.observer = observer
		for _, check := range checks {
			if err := check(x, observer.Tx); err != nil {
				return err
			}
		}
		return nil
	})
	return x.Report, err
}

// read collects the stored facts that several checks share.
func (x *exam) read(tx *store.Tx) (err error) {
	if x.Withdrawn, err = tx.Withdrawn(); err != nil {
		return err
	}
	if x.UnconfirmedBlocks, err = x.Presence.UnconfirmedBlocks(tx); err != nil {
		return err
	}
	if x.Relays, err = x.Presence.StoredRelayStates(tx, x.now); err != nil {
		return err
	}
	if !x.Withdrawn {
		if x.Move, err = x.Presence.MoveStatus(tx, x.now); err != nil {
			return err
		}
	}

	missingAt, err := tx.Observations().EntryMissingAt()
	if err != nil {
		return err
	}
	x.entryMissing = missingAt != 0

	kept, err := x.Presence.KeptDescriptor(tx, x.now)
	if err != nil {
		return err
	}
	if kept != nil {
		x.Descriptor = Descriptor{Relay: x.Relay, ExpiresAt: kept.ExpiresAt}
		return nil
	}

	own, ok, err := tx.Own(store.OwnDescriptor)
	if err != nil || !ok || own.Relay == "" {
		return err
	}
	agent, err := descriptor.DecodeStored(own.Raw)
	if err != nil {
		return err
	}
	stale := x.now < agent.ExpiresAt && !agent.Usable(x.now, x.Identity.State())
	x.Descriptor = Descriptor{Relay: own.Relay, ExpiresAt: agent.ExpiresAt, Stale: stale}
	return nil
}

// Reachable reports whether a relay has confirmed the registration and has a usable descriptor.
func (r Report) Reachable() bool { return r.isPublished() && !r.entryMissing }

func (r Report) isPublished() bool {
	return slices.ContainsFunc(r.Relays, func(r presence.RelayStatus) bool { return r.Registered && r.Published })
}

// add records a finding. code is its name in ace doctor. The message is a lower-case
// clause without a full stop.
func (r *Report) add(severity, code, format string, args ...any) *Finding {
	f := &Finding{Severity: severity, Code: code, Message: fmt.Sprintf(format, args...)}
	r.Findings = append(r.Findings, f)
	return f
}
