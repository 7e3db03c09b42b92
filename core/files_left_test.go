package core_test

import (
	"math"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/revoke"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (p *uploadPair) deleteSent() error {
	return p.alice.Store().Update(p.t.Context(), func(tx *store.Tx) error {
		rows, err := tx.MailWith(p.bob.ACEID(), 1)
		if err != nil {
			return err
		}
		return tx.DeleteMail(rows[0], p.relay.clock())
	})
}

func (p *uploadPair) revoke() error {
	_, err := p.alice.Revoke(p.t.Context(), p.bob.ACEID())
	return err
}

func (p *uploadPair) forget() error {
	_, err := p.alice.Forget(p.t.Context(), p.bob.ACEID())
	return err
}

func (p *uploadPair) erase() error {
	_, err := p.alice.EraseContact(p.t.Context(), p.bob.ACEID())
	return err
}

func (p *uploadPair) prune() error {
	return p.alice.Store().Update(p.t.Context(), func(tx *store.Tx) error {
		_, err := tx.DeleteSettled(p.relay.clock())
		return err
	})
}

func TestRelayedFileArrivesAfterItsMessageHasEnded(t *testing.T) {
	testsize.Long(t)
	type steps []func(*uploadPair) error
	for name, end := range map[string]steps{
		"revoke":           {(*uploadPair).revoke},
		"forget":           {(*uploadPair).forget},
		"revoke twice":     {(*uploadPair).revoke, (*uploadPair).revoke},
		"forget and prune": {(*uploadPair).forget, (*uploadPair).prune},
	} {
		t.Run(name, func(t *testing.T) {
			p := newUploadPair(t)
			for _, a := range []*agent{p.alice, p.bob} { // so that Bob gets the notice of a revocation
				a.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, revoke.Manifest()) })
				a.publish(false)
			}
			content := randomContent(100_000)
			id, _ := p.offer(content)
			p.wantState(p.alice, id, core.StateRelayed)
			for _, step := range end {
				p.must(step(p))
			}
			p.must(p.alice.SendFiles(t.Context()))
			p.alice.pull()
			p.bob.pull()
			p.wantReceived(id, content)
		})
	}
}

func TestUploadOfAnEndedFileIsForgottenWhenItExpires(t *testing.T) {
	p := newUploadPair(t)
	p.offer(randomContent(100_000))
	p.must(p.forget())
	p.wantBlobs(p.alice, 0)
	p.relay.ahead.Add(wire.OfflineWindowSeconds + 60)
	_, err := p.alice.Upkeep(t.Context())
	p.must(err)
	p.must(p.alice.Store().View(t.Context(), func(tx *store.Tx) error {
		if left, err := tx.Uploads().Unused(math.MaxInt64); err != nil || len(left) > 0 {
			t.Errorf("alice still lists %v: %v", left, err)
		}
		return nil
	}))
}

func TestRelayedFileCanBeWithdrawn(t *testing.T) {
	testsize.Long(t)
	for name, withdraw := range map[string]func(p *uploadPair, id string) error{
		"deleted": func(p *uploadPair, _ string) error { return p.deleteSent() },
		"erased":  func(p *uploadPair, _ string) error { return p.erase() },
		"an agent abandons it": func(p *uploadPair, id string) error {
			_, err := p.alice.AbandonAsAgent(p.t.Context(), id)
			return err
		},
		"cancelled after a revocation": func(p *uploadPair, id string) error {
			p.must(p.revoke())
			return p.alice.CancelFile(p.t.Context(), p.bob.ACEID(), id)
		},
		"blocked after a revocation": func(p *uploadPair, _ string) error {
			p.must(p.revoke())
			_, err := p.alice.Block(p.t.Context(), p.bob.ACEID())
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newUploadPair(t)
			id, o := p.offer(randomContent(100_000))
			p.must(withdraw(p, id))
			if p.alice.pull(); p.atRelay(o) {
				t.Error("the upload is still at the relay")
			}
			p.wantBlobs(p.alice, 0)
		})
	}
}
