package delivery

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// This file checks relays with short requests, so that an upload does not spend its caller's
// whole timeout on an unresponsive one.

// errUnresponsive means that one of the identity's relays has not responded within
// relayCheckTimeout.
var errUnresponsive = errors.New("the relay does not respond")

// uploadLimit returns the size of the largest upload that one of the identity's relays takes.
// It fails with errUnresponsive, which it remembers for reviewSeconds, or with an
// [fileoffer.Interrupted] if ctx is done.
func (u *uploader) uploadLimit(ctx context.Context, relay string) (int64, error) {
	if u.isUnresponsive(relay) {
		return 0, errUnresponsive
	}

	limited, cancel := progress.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()
	limit, err := u.net.UploadLimit(limited, relay)
	if ctx.Err() != nil {
		return 0, &fileoffer.Interrupted{Relay: relay, Err: ctx.Err()}
	}

	timedOut := err != nil && limited.Err() != nil
	if timedOut {
		u.mu.Lock()
		u.timedOut[relay] = time.Now()
		u.mu.Unlock()
		return 0, errUnresponsive
	}
	return limit, err
}

func (u *uploader) isUnresponsive(relay string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	at, found := u.timedOut[relay]
	return found && time.Since(at) < reviewSeconds*time.Second
}

// largestUpload returns the size of the largest upload that the peer can be offered. A relay
// that does not answer counts as having no limit, so that an outage alone chooses no parts.
// It fails only if ctx is done.
func (u *uploader) largestUpload(ctx context.Context) (int64, error) {
	relay, _ := u.sharedRelay(ctx)
	if u.net == nil || relay == "" {
		return 0, ctx.Err()
	}
	if u.n.Linked(ctx, u.peer) || !u.peerDownloads(ctx) {
		return 0, ctx.Err()
	}

	limit, err := u.uploadLimit(ctx, relay)
	if err != nil && ctx.Err() != nil {
		return 0, err
	}
	outage := errors.Is(err, errUnresponsive) || isTransient(err)
	if outage {
		return math.MaxInt64, nil
	}
	return limit, nil
}

// partsCanLeave reports whether a route to the peer responds, and is not known to refuse the
// parts of f. It is false on a machine that is offline.
func (u *uploader) partsCanLeave(ctx context.Context, f store.File) bool {
	if u.n.Linked(ctx, u.peer) {
		return true
	}

	var peer peers.Peer
	var route store.FileRoute
	err := u.n.store.View(ctx, func(tx *store.Tx) (err error) {
		route, err = tx.FileRoute(u.peer)
		if err != nil {
			return err
		}
		peer, err = u.n.peers.Load(tx, u.peer, u.clock())
		return err
	})
	if err != nil || peer.Agent == nil {
		return false
	}

	for _, relay := range peer.Agent.Relays {
		refusesSize := relay == route.LimitedRelay && f.Size >= route.LimitedBytes
		if refusesSize || u.isUnresponsive(relay) {
			continue
		}
		if u.n.files.answers(ctx, relay, u.peer) {
			return true
		}
	}
	return false
}
