package delivery

import (
	"context"
	"errors"
	"math"
	"slices"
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
	switch {
	case ctx.Err() != nil:
		return 0, &fileoffer.Interrupted{Relay: relay, Err: ctx.Err()}
	case err == nil || limited.Err() == nil:
		return limit, err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.timedOut[relay] = time.Now()
	return 0, errUnresponsive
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
	if u.net == nil || relay == "" || u.n.Linked(ctx, u.peer) || !u.peerDownloads(ctx) {
		return 0, ctx.Err()
	}
	limit, err := u.uploadLimit(ctx, relay)
	switch {
	case err != nil && ctx.Err() != nil:
		return 0, err
	case errors.Is(err, errUnresponsive) || isTransient(err):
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
	var p peers.Peer
	var r store.FileRoute
	err := u.n.store.View(ctx, func(tx *store.Tx) (err error) {
		if r, err = tx.FileRoute(u.peer); err == nil {
			p, err = u.n.peers.Load(tx, u.peer, u.clock())
		}
		return err
	})
	return err == nil && p.Agent != nil && slices.ContainsFunc(p.Agent.Relays, func(relay string) bool {
		refuses := relay == r.LimitedRelay && f.Size >= r.LimitedBytes
		return !refuses && !u.isUnresponsive(relay) && u.n.files.answers(ctx, relay, u.peer)
	})
}
