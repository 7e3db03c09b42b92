package delivery

import (
	"cmp"
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/progress"
)

// releaseRetrySeconds is the pause after a failed release.
const releaseRetrySeconds = 60

// Releases selects the uploads for [ReleaseUploads].
type Releases int

// The selections.
const (
	NewReleases Releases = iota // those that have not been tried
	DueReleases                 // also those that have failed a while ago
	AllReleases
)

func (r Releases) includes(u store.Upload, now int64) bool {
	return r == AllReleases || u.ReleaseAt == 0 || r == DueReleases && u.ReleaseAt <= now
}

// ReleaseUploads deletes the uploads that no file needs from the identity's relays. It finds
// them from the stored files, so it does not matter how a file has ended. An upload stays
// listed until its relay has confirmed the release or has let it expire.
func ReleaseUploads(ctx context.Context, n *Node, which Releases, now int64) error {
	net, ok := n.net.(uploadNet)
	if !ok || !n.store.HasHadFiles() {
		return nil
	}
	var unused []store.Upload
	err := n.store.View(ctx, func(tx *store.Tx) (err error) {
		unused, err = tx.UnusedUploads(now)
		return err
	})
	failed := map[string]error{} // by relay
	for _, u := range unused {
		if !which.includes(u, now) {
			continue
		}
		retired := false
		if err := n.store.Update(ctx, func(tx *store.Tx) (err error) {
			retired, err = tx.RetireUpload(u.ID, now+releaseRetrySeconds)
			return err
		}); err != nil {
			return err
		}
		if !retired {
			continue
		}
		if failed[u.Relay] == nil {
			failed[u.Relay] = release(ctx, net, u, now)
		}
		// A process that is still uploading may create the upload again, and then releases it.
		if failure := failed[u.Relay]; !u.Claimed && (failure == nil || now > u.PutAt+2*wire.OfflineWindowSeconds) {
			err = cmp.Or(err, n.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error { return tx.ForgetUpload(u.ID) }))
		} else {
			err = cmp.Or(err, failure)
		}
	}
	return err
}

func release(ctx context.Context, net uploadNet, u store.Upload, now int64) error {
	ctx, cancel := progress.WithTimeout(ctx, relayCheckTimeout)
	defer cancel()
	err := net.ReleaseUpload(ctx, u.Relay, u.ID, now)
	if errors.Is(err, fault.NotRegistered) { // the relay has deleted the identity's uploads with it
		return nil
	}
	return err
}
