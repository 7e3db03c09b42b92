// Package custodian inspects, configures and erases what an identity stores for its mesh
// neighbours, and reports the state of its mesh node.
package custodian

import (
	"context"
	"errors"
	"fmt"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/mesh/custody"
	"github.com/ace-toolkit/ace/internal/mesh/meshctl"
)

// State is the state of an identity's mesh and custody.
type State struct {
	Config config.Mesh    // with a node, Custody is what the node has in force
	Usage  custody.Usage  // without a node, Depositors is 0
	Node   *meshctl.State // nil if no node runs
}

// Custody inspects and erases an identity's packets in custody. It asks the running
// node, and opens the store itself if there is none.
type Custody struct {
	app    *app.App
	id     *app.Identity
	unlock func(context.Context) (s *app.Session, release func(), err error)
}

// For returns an identity's custody. Reading records asks for the passphrase
// only if no node runs.
func For(a *app.App, id *app.Identity) Custody {
	return Custody{a, id, func(ctx context.Context) (*app.Session, func(), error) {
		s, err := a.Unlock(ctx, id)
		return s, func() { s.Close() }, err
	}}
}

// UnlockedOnce is [For] for several operations in a row. It asks for
// the passphrase at most once, and keeps the keys until done is called.
func UnlockedOnce(a *app.App, id *app.Identity) (c Custody, done func()) {
	var s *app.Session
	c = Custody{a, id, func(ctx context.Context) (_ *app.Session, _ func(), err error) {
		if s == nil {
			s, err = a.Unlock(ctx, id)
		}
		return s, func() {}, err
	}}
	return c, func() {
		if s != nil {
			s.Close()
		}
	}
}

// Of returns the custody of an open identity.
func Of(s *app.Session) Custody {
	return Custody{s.App(), s.Identity(), func(context.Context) (*app.Session, func(), error) { return s, func() {}, nil }}
}

// State needs no keys. Codes: lock_busy if the node does not respond,
// storage_failed.
func (c Custody) State(ctx context.Context) (State, error) {
	state := State{Config: c.app.Config().MeshOf(c.id.Name)}
	r, err := c.callNode(ctx, meshctl.Request{Op: meshctl.Status})
	switch {
	case errors.Is(err, meshctl.ErrNotRunning):
		state.Usage, err = custody.Measure(c.id.Mesh().CustodyPath())
	case err == nil:
		state.Node, state.Usage, state.Config.Custody = &r.State, r.State.Usage, r.State.Custody
	}
	return state, err
}

// callNode is [meshctl.Call] with an error that names an unresponsive process.
func (c Custody) callNode(ctx context.Context, q meshctl.Request) (meshctl.Response, error) {
	r, err := c.id.Mesh().Call(ctx, q)
	if !errors.Is(err, meshctl.ErrUnresponsive) {
		return r, err
	}
	if holder, held, _ := ownerfile.Held(c.id.Mesh().LockPath()); held && holder != nil {
		busy := &fault.Error{Code: fault.LockBusy, Holder: holder}
		busy.Msg, busy.Err = fmt.Sprintf("pid %d (%q)", holder.PID, holder.Command), meshctl.ErrUnresponsive
		return r, apperr.SetHint(busy, "if it is suspended, resume it: kill -CONT %d", holder.PID)
	}
	return r, err
}

// List returns the selected records, oldest first.
func (c Custody) List(ctx context.Context, sel custody.Selection) ([]meshctl.Record, error) {
	r, err := c.read(ctx, meshctl.Request{Op: meshctl.List, Selection: sel})
	return r.Records, err
}

// Show returns the record with the given ID or unique prefix, and its frame. Code:
// invalid_argument.
func (c Custody) Show(ctx context.Context, record string) (meshctl.Record, []byte, error) {
	r, err := c.read(ctx, meshctl.Request{Op: meshctl.Show, Record: record})
	if errors.Is(err, fault.InvalidArgument) {
		err = app.AsUsage(err)
	}
	if err != nil {
		return meshctl.Record{}, nil, err
	}
	return r.Records[0], r.Frame, nil
}

// Verify decrypts every record and counts those that fail.
func (c Custody) Verify(ctx context.Context) (custody.Verified, error) {
	r, err := c.read(ctx, meshctl.Request{Op: meshctl.Verify})
	return r.Verified, err
}

func (c Custody) read(ctx context.Context, q meshctl.Request) (meshctl.Response, error) {
	r, err := c.callNode(ctx, q)
	if errors.Is(err, meshctl.ErrNotRunning) || errors.Is(err, meshctl.ErrUnresponsive) {
		return c.onStore(ctx, q)
	}
	return r, err
}

func (c Custody) onStore(ctx context.Context, q meshctl.Request) (r meshctl.Response, err error) {
	switch {
	case c.id.Mesh().HasCustodyStore():
	case q.Op == meshctl.Show:
		return r, fault.New(fault.InvalidArgument, "no packet is in custody")
	default:
		return r, nil
	}
	settings := c.app.Config().MeshOf(c.id.Name).Custody
	// Under a hold of 0, for example, every record would count as expired.
	if err := settings.Validate(); err != nil && q.Selection.Expired {
		return r, apperr.SetHint(app.AsUsage(err), "correct it with ace custody config set")
	}
	s, release, err := c.unlock(ctx)
	if err != nil {
		return r, err
	}
	defer release()
	store, err := custody.Open(c.id.Mesh().CustodyOptions(s.Keys(), settings))
	if err != nil {
		return r, apperr.DefaultHint(err, "to remove the custody store, run ace custody erase")
	}
	r, err = meshctl.OnStore(store, q, c.app.MeshProcess().Now().UnixMilli())
	return r, errors.Join(err, store.Close())
}

// Erase deletes the selected records. The zero selection removes the store's files,
// needs no keys, and takes effect even if the node does not respond; the error is
// then lock_busy. The result is valid even with an error.
func (c Custody) Erase(ctx context.Context, sel custody.Selection) (erased custody.Erased, err error) {
	q := meshctl.Request{Op: meshctl.Erase, Selection: sel}
	r, err := c.callNode(ctx, q)
	if errors.Is(err, meshctl.ErrNotRunning) {
		var lock *ownerfile.Lock
		if lock, err = c.id.Mesh().Lock(c.app.MeshProcess()); err == nil {
			erased, err = c.eraseWithoutNode(ctx, q)
			return erased, errors.Join(err, lock.Release())
		}
	}
	if !errors.Is(err, fault.LockBusy) || sel != (custody.Selection{}) {
		return r.Erased, err
	}
	erased, failed := custody.EraseFiles(c.id.Mesh().CustodyPath())
	if failed != nil {
		return erased, failed
	}
	return erased, apperr.SetHint(err, "the files are erased; that process discards its index before it stores or forwards another packet")
}

func (c Custody) eraseWithoutNode(ctx context.Context, q meshctl.Request) (custody.Erased, error) {
	if q.Selection == (custody.Selection{}) {
		return custody.EraseFiles(c.id.Mesh().CustodyPath())
	}
	r, err := c.onStore(ctx, q)
	return r.Erased, err
}
