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
	down := map[string]bool{} // by relay
	for _, u := range unused {
		awaited := u.ReleaseAt == transfer.AtExpiry && now <= u.PutAt+wire.OfflineWindowSeconds
		if awaited || u.ReleaseAt != 0 && !retry {
			continue
		}
		at, failed := o.releaseFailed.Load(u.Relay)
		paused := failed && at.(int64) <= now && now < at.(int64)+releaseRetrySeconds
		if u.ReleaseAt > now && (paused || u.Leased) {
			continue
		}
		retired := false
		if err := o.n.store.Update(ctx, func(tx *store.Tx) (err error) {
			retired, err = tx.Uploads().Retire(u.ID, now+releaseRetrySeconds)
			return err
		}); err != nil {
			return err
		}
		if !retired || down[u.Relay] {
			continue
		}
		failure := release(ctx, net, u, now)
		if down[u.Relay] = failure != nil; failure != nil {
			o.releaseFailed.Store(u.Relay, now)
		}
		// A process that is still uploading may create the upload again, and then releases it.
		if !u.Leased && (failure == nil || now > u.PutAt+2*wire.OfflineWindowSeconds) {
			forgetErr := o.n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error { return tx.Uploads().Forget(u.ID) })
			err = cmp.Or(err, forgetErr)
		} else {
			err = cmp.Or(err, failure)
		}
	}
	return err
}

func release(ctx context.Context, net uploadNet, u transfer.Upload, now int64) error {
	ctx, cancel := progress.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()
	err := net.ReleaseUpload(ctx, u.Relay, u.ID, now)
	if errors.Is(err, fault.NotRegistered) { // the relay has deleted the identity's uploads with it
		return nil
	}
	return err
}
