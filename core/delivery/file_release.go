package delivery

import (
	"cmp"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/sys/progress"
)

// releaseRetrySeconds is how long a process leaves a relay alone after a release has
// failed there. Another process tries at once.
const releaseRetrySeconds = 60

// Release deletes the uploads that no file needs from the identity's relays. It finds
// them from the stored files, so it does not matter how a file has ended. An upload stays
// listed until its relay has confirmed the release or has let it expire.
func (u uploads) Release(ctx context.Context) error {
	return u.n.files.releaseUploads(ctx, true, u.clock())
}

// ReleaseNew is Release without the uploads whose release has failed before.
func (u uploads) ReleaseNew(ctx context.Context) error {
	return u.n.files.releaseUploads(ctx, false, u.clock())
}

// releaseUploads releases the unused uploads that are due, and returns the first failure. After a
// failure it makes no more requests to that relay.
func (o *outgoingFiles) releaseUploads(ctx context.Context, retry bool, now int64) error {
	net, ok := o.n.net.(uploadNet)
	if !ok || !o.n.store.HasHadFiles() {
		return nil
	}

	var unused []transfer.Upload
	err := o.n.store.View(ctx, func(tx *store.Tx) (err error) {
		unused, err = tx.Uploads().Unused(now)
		return err
	})
	if err != nil {
		return err
	}

	var firstFailure error
	relayIsDown := map[string]bool{}
	for _, u := range unused {
		if !o.isReleaseDue(u, retry, now) {
			continue
		}

		var retired bool
		err := o.n.store.Update(ctx, func(tx *store.Tx) (err error) {
			retired, err = tx.Uploads().Retire(u.ID, now+releaseRetrySeconds)
			return err
		})
		if err != nil {
			return err
		}
		if !retired || relayIsDown[u.Relay] {
			continue
		}

		failure := release(ctx, net, u, now)
		if failure != nil {
			relayIsDown[u.Relay] = true
			o.releaseFailed.Store(u.Relay, now)
		}

		// A process that is still uploading may create the upload again, and then releases it.
		expired := now > u.PutAt+2*wire.OfflineWindowSeconds
		goneFromRelay := failure == nil || expired
		if goneFromRelay && !u.Leased {
			failure = o.n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
				return tx.Uploads().Forget(u.ID)
			})
		}
		firstFailure = cmp.Or(firstFailure, failure)
	}
	return firstFailure
}

// isReleaseDue reports whether an unused upload should be released now. Unless retry is set,
// that excludes an upload whose release was postponed.
func (o *outgoingFiles) isReleaseDue(u transfer.Upload, retry bool, now int64) bool {
	keptUntilExpiry := u.ReleaseAt == transfer.AtExpiry && now <= u.PutAt+wire.OfflineWindowSeconds
	postponed := u.ReleaseAt != 0
	if keptUntilExpiry || (postponed && !retry) {
		return false
	}
	if u.ReleaseAt <= now {
		return true
	}

	failedRecently := false
	if value, failed := o.releaseFailed.Load(u.Relay); failed {
		failedAt := value.(int64)
		failedRecently = failedAt <= now && now < failedAt+releaseRetrySeconds
	}
	return !failedRecently && !u.Leased
}

// release asks a relay to delete an upload.
func release(ctx context.Context, net uploadNet, u transfer.Upload, now int64) error {
	ctx, cancel := progress.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()

	err := net.ReleaseUpload(ctx, u.Relay, u.ID, now)
	if errors.Is(err, fault.NotRegistered) {
		return nil // the relay deleted the uploads together with the registration
	}
	return err
}
