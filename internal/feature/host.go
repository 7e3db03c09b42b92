package feature

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
)

// Host connects the features of one endpoint to it. Features use [Host.View], [Host.Update],
// [Host.Find], [Host.Connect] and [Host.Turn]. The other methods are for the endpoint.
type Host struct {
	config Config
	outbox Outbox
	wanted chan struct{} // has a value if a turn is wanted
	turn   chan struct{} // has a value while a turn runs

	mu     sync.Mutex
	unsent map[string]bool // peers whose due messages the next turn sends
}

// Config is what a [Host] needs from the endpoint. The zero value has no features.
type Config struct {
	Features []Hooks
	Store    *store.Store
	Now      func() (int64, error)
	// Send attempts the due messages to the given peers.
	Send func(ctx context.Context, peers map[string]bool) error
	// Find implements [Host.Find].
	Find func(ctx context.Context, relay, peer string) error
	// Connect implements [Host.Connect].
	Connect func(ctx context.Context, peer string) error
	// NotifyRevoked implements [Host.NotifyRevoked].
	NotifyRevoked func(ctx context.Context, peer string) error
}

// Outbox implements the methods of [Tx] with the same names.
type Outbox struct {
	Queue    func(tx *store.Tx, m Message, now int64) (id string, err error)
	Judge    func(tx *store.Tx, m Message, now int64) error
	Copy     func(tx *store.Tx, o Original, peer string, now int64) error
	Resume   func(tx *store.Tx, messageID string, now int64) error
	Contacts func(tx *store.Tx, now int64) Contacts
}

// NewHost returns a host. It is usable after [Host.Bind].
func NewHost(c Config) *Host {
	return &Host{config: c, wanted: make(chan struct{}, 1), turn: make(chan struct{}, 1), unsent: map[string]bool{}}
}

// Bind gives the host the endpoint's outbox.
func (h *Host) Bind(o Outbox) { h.outbox = o }

// IsEmpty reports whether the endpoint has no features.
func (h *Host) IsEmpty() bool { return len(h.config.Features) == 0 }

// View runs f in a read transaction.
func (h *Host) View(ctx context.Context, f func(*Tx) error) error {
	return h.transact(ctx, h.config.Store.View, f)
}

// Update runs f in a write transaction, which commits if f returns nil.
func (h *Host) Update(ctx context.Context, f func(*Tx) error) error {
	return h.transact(ctx, h.config.Store.Update, f)
}

func (h *Host) transact(ctx context.Context, run func(context.Context, func(*store.Tx) error) error, f func(*Tx) error) error {
	now, err := h.config.Now()
	if err != nil {
		return err
	}
	return run(ctx, func(tx *store.Tx) error { return f(h.wrap(tx, now)) })
}

func (h *Host) wrap(tx *store.Tx, now int64) *Tx {
	return &Tx{SQL: tx.ForFeature(), Store: tx, Now: now, host: h}
}

// Find looks up a peer and pins it. It asks relay first, unless that is "". The policy for the
// addresses of peers' relays applies. Codes: those of core.Endpoint.Lookup.
func (h *Host) Find(ctx context.Context, relay, peer string) error {
	return h.config.Find(ctx, relay, peer)
}

// Connect is core.Endpoint.Connect for a request that the feature makes, not the owner. It
// does not count as [Chosen].
func (h *Host) Connect(ctx context.Context, peer string) error { return h.config.Connect(ctx, peer) }

// NotifyRevoked makes one attempt to tell a peer of [Contacts.End], as core.Endpoint.Revoke does.
func (h *Host) NotifyRevoked(ctx context.Context, peer string) error {
	return h.config.NotifyRevoked(ctx, peer)
}

// Turn runs every Hooks.Turn, and then sends what features have queued in this process. A
// failed attempt is recorded in its outbox entry and is no error. A command that needs the
// result of each attempt calls core.Endpoint.Transmit instead.
func (h *Host) Turn(ctx context.Context) (err error) {
	if h.IsEmpty() {
		return nil
	}
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, f := range h.config.Features {
		if f.Turn != nil {
			err = errors.Join(err, f.Turn(ctx))
		}
	}
	sendErr := h.SendQueued(ctx)
	return cmp.Or(err, sendErr)
}

// SendQueued sends the due messages to the peers of [Host.SendSoon], without running the hooks.
func (h *Host) SendQueued(ctx context.Context) error {
	h.mu.Lock()
	peers := h.unsent
	h.unsent = map[string]bool{}
	h.mu.Unlock()
	if len(peers) == 0 {
		return nil
	}
	if err := h.AwaitCommit(ctx); err != nil {
		return err
	}
	return h.config.Send(ctx, peers)
}

// AwaitCommit returns when the write transaction that is open in this process has ended. A
// turn is requested inside a transaction, and must see its changes.
func (h *Host) AwaitCommit(ctx context.Context) error {
	return h.config.Store.Update(ctx, func(*store.Tx) error { return nil })
}

// Wanted receives a value after a turn was requested.
func (h *Host) Wanted() <-chan struct{} { return h.wanted }

// WantTurn requests a turn.
func (h *Host) WantTurn() {
	if h.IsEmpty() {
		return
	}
	select {
	case h.wanted <- struct{}{}:
	default:
	}
}

// SendSoon requests a turn that sends the due messages to a peer.
func (h *Host) SendSoon(peer string) {
	h.mu.Lock()
	h.unsent[peer] = true
	h.mu.Unlock()
	h.WantTurn()
}

// IsControl reports whether a message type belongs to a feature's profile.
func (h *Host) IsControl(messageType string) bool { return h.owner(messageType) != nil }

func (h *Host) owner(messageType string) *Hooks {
	for i, f := range h.config.Features {
		for _, p := range f.Profiles {
			if slices.ContainsFunc(p.Messages, func(m *profile.Message) bool { return m.Type == messageType }) {
				return &h.config.Features[i]
			}
		}
	}
	return nil
}

// Control passes a control message to its feature.
func (h *Host) Control(tx *store.Tx, m Message, now int64) error {
	consume, t := h.owner(m.Type).Control, h.wrap(tx, now)
	if consume == nil {
		return nil
	}
	return t.Try(func() error { return consume(t, m) })
}

// Receive calls save, which stores a received message, and then every Hooks.Received. An
// error undoes all of that.
func (h *Host) Receive(tx *store.Tx, m Message, now int64, save func() error) error {
	received := func(f Hooks) func(*Tx, Message) error { return f.Received }
	if !h.has(received) {
		return save()
	}
	if stored, err := tx.HasMessage(m.Peer, m.ID); err != nil || stored {
		return err // the seen store has evicted it, and the features have seen it
	}
	return h.show(h.wrap(tx, now), m, save, received)
}

// Enqueue is [Host.Receive] for an outgoing message and Hooks.Queued.
func (h *Host) Enqueue(tx *store.Tx, m Message, sender string, now int64, save func() error) error {
	m.Sender = sender
	queued := func(f Hooks) func(*Tx, Message) error { return f.Queued }
	if !h.has(queued) {
		return save()
	}
	return h.show(h.wrap(tx, now), m, save, queued)
}

// Discards reports whether any Hooks.Discards does.
func (h *Host) Discards(tx *store.Tx, m Message, now int64) (discards bool, err error) {
	for _, f := range h.config.Features {
		if f.Discards != nil && !discards && err == nil {
			discards, err = f.Discards(h.wrap(tx, now), m)
		}
	}
	return discards, err
}

// Withhold calls every Hooks.Withheld.
func (h *Host) Withhold(tx *store.Tx, m Message, now int64) (err error) {
	for _, f := range h.config.Features {
		if f.Withheld != nil && err == nil {
			err = f.Withheld(h.wrap(tx, now), m)
		}
	}
	return err
}

// Decide calls every Hooks.Decided. After an error, the caller must roll tx back.
func (h *Host) Decide(tx *store.Tx, m Message, d Decision, now int64) (err error) {
	for _, f := range h.config.Features {
		if f.Decided != nil && err == nil {
			err = f.Decided(h.wrap(tx, now), m, d)
		}
	}
	return err
}

// messageHook selects one hook of a feature.
type messageHook func(Hooks) func(*Tx, Message) error

func (h *Host) has(hook messageHook) bool {
	return slices.ContainsFunc(h.config.Features, func(f Hooks) bool { return hook(f) != nil })
}

func (h *Host) show(tx *Tx, m Message, save func() error, hook messageHook) error {
	return tx.Try(func() error {
		err := save()
		for _, f := range h.config.Features {
			if see := hook(f); see != nil && err == nil {
				err = see(tx, m)
			}
		}
		return err
	})
}

// Changed calls every Hooks.Changed.
func (h *Host) Changed(tx *store.Tx, peer string, change ContactChange, now int64) (err error) {
	for _, f := range h.config.Features {
		if f.Changed != nil && err == nil {
			err = f.Changed(h.wrap(tx, now), peer, change)
		}
	}
	return err
}

// Returned calls every Hooks.Returned.
func (h *Host) Returned(tx *store.Tx, a store.Absence, now int64) (err error) {
	for _, f := range h.config.Features {
		if f.Returned != nil && err == nil {
			err = f.Returned(h.wrap(tx, now), a)
		}
	}
	return err
}

// Unreached returns the peers of every Hooks.Unreached.
func (h *Host) Unreached(tx *store.Tx, now int64) (peers []string, err error) {
	for _, f := range h.config.Features {
		if f.Unreached != nil && err == nil {
			var more []string
			more, err = f.Unreached(h.wrap(tx, now))
			peers = append(peers, more...)
		}
	}
	return peers, err
}

// Covers returns the answer of the first Hooks.Covers that knows a name.
func (h *Host) Covers(tx *store.Tx, name string, m Message) (known, covers bool, err error) {
	for _, f := range h.config.Features {
		if f.Covers != nil && !known && err == nil {
			known, covers, err = f.Covers(h.wrap(tx, 0), name, m)
		}
	}
	return known, covers, err
}

// Account returns the first account that a Hooks.Account names, or else the message's peer.
func (h *Host) Account(tx *store.Tx, m Message) (account string, counted bool, err error) {
	for _, f := range h.config.Features {
		if f.Account != nil && account == "" && err == nil {
			account, counted, err = f.Account(h.wrap(tx, 0), m)
		}
	}
	return cmp.Or(account, m.Peer), counted, err
}

// Forget calls every Hooks.Forget. Erasing a peer also deletes the control messages to it.
func (h *Host) Forget(tx *store.Tx, peer string, erase bool, now int64) error {
	t := h.wrap(tx, now)
	for _, f := range h.config.Features {
		if f.Forget == nil {
			continue
		}
		if err := f.Forget(t, peer, erase); err != nil {
			return err
		}
	}
	if !erase {
		return nil
	}
	_, err := t.Erase("DELETE FROM outbox WHERE control AND settled_at >= 0 AND peer = ?", peer)
	return err
}

// Expire calls every Hooks.Expire.
func (h *Host) Expire(ctx context.Context, until int64) (err error) {
	for _, f := range h.config.Features {
		if f.Expire != nil && err == nil {
			err = h.Update(ctx, func(tx *Tx) error { return f.Expire(tx, until) })
		}
	}
	return err
}

// controlRetention is how long a control message is kept after its outcome, in seconds. A
// late receipt can arrive for that long (06#outbox-sender).
const controlRetention = 7 * 86400

// Prune deletes old control messages, which the owner cannot see and so cannot delete.
func (h *Host) Prune(ctx context.Context) error {
	if h.IsEmpty() {
		return nil
	}
	return h.Update(ctx, func(tx *Tx) error {
		_, err := tx.Erase("DELETE FROM outbox WHERE control AND settled_at BETWEEN 1 AND ? AND state <> 'pending'", tx.Now-controlRetention)
		return err
	})
}
