package app

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/receiver"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/internal/sys/suspend"
)

const (
	// holderGrace is how long a lock must stay busy before its holder is believed. A
	// listener may be exiting, and a killed one leaves its name in the file.
	holderGrace = 300 * time.Millisecond
	// yieldTimeout is how long a background receiver has to release the role or its
	// mesh node. It first finishes the receipts that are in flight.
	yieldTimeout = 15 * time.Second
	// startTimeout is how long a listener delays its start for that. It then runs its
	// handlers and keeps waiting.
	startTimeout = 5 * time.Second
	// roleInterval is the polling interval for the role's locks without notifications.
	roleInterval = 250 * time.Millisecond
)

// Receiver returns the state of the process that receives for the identity, which may
// be this one. It returns nil if there is none.
func (s *Session) Receiver() *receiver.State { return s.app.ReceiverOf(s.Identity()) }

// ReceiverOf is [Session.Receiver] for an identity that is not open.
func (a *App) ReceiverOf(id *Identity) *receiver.State { return receiver.Read(id.StorePath(), a.Now()) }

func (s *Session) newRole() *receiver.Role {
	return receiver.NewRole(s.Identity().StorePath(), s.app.Options.Command, s.Now)
}

// takeOver gets the role for a command whose job is receiving. It waits for a pull to
// finish and for a background receiver to yield. It fails with lock_busy beside a
// listener, and beside a process that is suspended or does not yield within timeout.
func takeOver(ctx context.Context, role *receiver.Role, timeout time.Duration) error {
	for announced := time.Now(); ; {
		err := role.Announce(ctx, holderGrace)
		if err == nil {
			err = role.Take(ctx, holderGrace)
		} else {
			announced = time.Now()
		}
		h := receiver.HolderOf(err)
		switch {
		case !errors.Is(err, fault.LockBusy), ctx.Err() != nil, receiver.IsListener(h), h != nil && suspend.Stopped(h.PID):
			return err
		case time.Since(announced) <= timeout:
		case h == nil:
			return err
		default:
			return receiver.NotYielding(h)
		}
	}
}

// inBackground calls receive whenever no other process receives or claims the role, and
// cancels it when one claims it. Meanwhile it calls follow with the state of the other
// receiver, at least once a second. It returns the result of a receive that ends by
// itself, or nil when ctx is cancelled.
func (s *Session) inBackground(ctx context.Context, role *receiver.Role, receive func(context.Context) error, follow func(*receiver.State)) error {
	ctx, stop := context.WithCancel(ctx)
	changes := s.files.Subscribe(ctx, roleInterval, role.PriorityFile())
	defer finish(stop, changes)
	for {
		if role.Claimant() == nil {
			err := role.Take(ctx, 0)
			if err == nil {
				err = receiveUntilClaimed(ctx, role, changes, receive)
			}
			if !errors.Is(err, fault.LockBusy) && !errors.Is(err, errYielded) {
				return err
			}
		}
		if state := s.Receiver(); state != nil {
			follow(state)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changes:
		case <-time.After(failpoint.Second()): // a killed process changes no file
		}
	}
}

var errYielded = errors.New("another command has claimed the receive role")

// receiveUntilClaimed calls receive and then releases the role. It returns errYielded
// if it cancelled receive for another process.
func receiveUntilClaimed(ctx context.Context, role *receiver.Role, changes <-chan struct{}, receive func(context.Context) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-changes:
				if role.Claimant() != nil {
					stop(errYielded)
				}
			}
		}
	})
	err := receive(ctx)
	stop(nil)
	watching.Wait()
	if errors.Is(context.Cause(ctx), errYielded) {
		err = errYielded
	}
	releaseErr := role.Release()
	return cmp.Or(releaseErr, err)
}

// useRole lets the current endpoint receive under a role that holds the receive lock,
// until done is called.
func (s *Session) useRole(role *receiver.Role) (done func()) {
	giveBack := s.Endpoint().Store().BorrowReceiveLock()
	s.role.Store(role)
	return func() {
		s.role.Store(nil)
		giveBack()
	}
}

// listenAs streams, or polls if pollSeconds is positive, under a role that holds the
// receive lock. It publishes the state of the connections.
func (s *Session) listenAs(ctx context.Context, role *receiver.Role, pollSeconds int64, on func(core.Event)) error {
	defer s.useRole(role)()
	connected := false
	defer func() {
		if connected {
			s.noteFetched()
		}
	}()
	report := func(e core.Event) {
		if e.Connection != nil { // the relay was read until the connection ended
			was := connected
			if connected = e.Connection.State != receiver.Reconnecting; was || connected {
				s.noteFetched()
			}
		}
		if c := cmp.Or(e.Relay, e.Connection); c != nil {
			s.publishConnection(role, *c)
		}
		role.Progress()
		on(e)
	}
	if pollSeconds > 0 {
		return s.Poll(ctx, pollSeconds, report)
	}
	return s.Listen(ctx, report)
}

// publishConnecting publishes that role starts to receive from the identity's relays.
func (s *Session) publishConnecting(role *receiver.Role, pollSeconds int64) {
	if s.Relay() != "" {
		role.Connecting(pollSeconds, s.Relays()...)
	}
}

// publishConnection publishes the state of one relay, or of all if c names none.
func (s *Session) publishConnection(role *receiver.Role, c core.ConnectionEvent) {
	relay := receiver.Relay{URL: c.Relay, State: c.State, Reason: c.Reason}
	if c.InSeconds > 0 {
		relay.RetryAt = s.Now() + c.InSeconds
	}
	role.SetRelay(relay)
}

// followedEvents describes the receiver of another process with the events that it
// reports itself: one for each of several relays, and then the overall state. That is
// missing while the process connects, or if it publishes no state.
func followedEvents(state *receiver.State, now int64) (events []Event) {
	var overall *core.ConnectionEvent
	for _, r := range state.Relays {
		if r.State == receiver.Connecting {
			continue
		}
		c := &core.ConnectionEvent{Relay: r.URL, State: r.State, Reason: r.Reason}
		if r.RetryAt != 0 {
			c.InSeconds = max(r.RetryAt-now, 1)
		}
		if len(state.Relays) > 1 {
			events = append(events, Event{Following: &state.Holder, Event: core.Event{Kind: core.EventRelay, Relay: c}})
		}
		if overall == nil || overall.State == receiver.Reconnecting || c.State == receiver.Connected {
			overall = c
		}
	}
	if reason := state.Fault(); reason != "" {
		overall = &core.ConnectionEvent{State: receiver.Reconnecting, InSeconds: 1, Reason: reason}
	}
	if overall == nil {
		return append(events, Event{Following: &state.Holder})
	}
	return append(events, Event{Following: &state.Holder, Event: core.Event{Kind: core.EventConnection, Connection: overall}})
}

// finish ends a subscription and waits for its goroutine.
func finish(stop context.CancelFunc, changes <-chan struct{}) {
	stop()
	for range changes {
	}
}
