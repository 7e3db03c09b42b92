package core_test

import (
	"os"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/testing/testsize"
)

func (p *filePair) usage() (u store.FileUsage) {
	p.must(p.bob.Store().View(p.t.Context(), func(tx *store.Tx) (err error) {
		u, err = tx.FileUsage(p.alice.ACEID())
		return err
	}))
	return u
}

func TestDeclaredSizesKeepNoOtherPeerOut(t *testing.T) {
	p := newFilePair(t)
	p.must(p.bob.Follow(core.OwnerRules{MaxFilesBytes: 100}))
	first, second, wordy := suite.NewMessageID(), suite.NewMessageID(), suite.NewMessageID()
	p.injectMessage(first, randomContent(100))
	p.injectMessage(second, randomContent(1))
	p.wantState(p.bob, first, core.StateReceiving)
	p.wantState(p.bob, second, core.StateRefused)

	carol := newAgent(t, p.relay, open())
	carol.reopen(func(c *core.Config) { c.Profiles = append(c.Profiles, file.Manifest()) })
	befriend(carol, p.bob)
	other := &filePair{t: t, relay: p.relay, alice: carol, bob: p.bob}
	id := other.queue(randomContent(60))
	other.round()
	p.wantState(carol, id, core.StateDelivered)

	other.inject(wordy, file.ID, file.Info{Name: "a", SHA256: suite.Hex256(nil), Caption: strings.Repeat("c", 41)}.Body())
	p.injectPart(first, 100, 0, randomContent(100))
	for _, id := range []string{wordy, first} {
		if f := p.file(p.bob, id); f.Code != string(file.NoSpace) || f.Name != "a" || f.Caption != "" {
			t.Errorf("beyond the quota: %+v", f)
		}
	}
	if u := p.usage(); u != (store.FileUsage{Bytes: 60}) || !p.hasFinding(p.bob, "files_refused") {
		t.Errorf("the refusals are not reported, or use %+v", u)
	}
	p.must(p.bob.Follow(core.OwnerRules{MaxFilesBytes: 1000}))
	if p.hasFinding(p.bob, "files_refused") {
		t.Error("refusals are reported although there is room now")
	}
}

func TestEndingAContactFreesItsUnfinishedFiles(t *testing.T) {
	testsize.Long(t)
	for name, end := range map[string]func(p *filePair) error{
		"block":  func(p *filePair) error { _, err := p.bob.Block(p.t.Context(), p.alice.ACEID()); return err },
		"revoke": func(p *filePair) error { _, err := p.bob.Revoke(p.t.Context(), p.alice.ACEID()); return err },
		"erase":  func(p *filePair) error { _, err := p.bob.EraseContact(p.t.Context(), p.alice.ACEID()); return err },
	} {
		t.Run(name, func(t *testing.T) {
			p := newFilePair(t)
			p.injectPart(suite.NewMessageID(), filepart.Size+1, 1, []byte{1})
			if u := p.usage(); u != (store.FileUsage{Bytes: 1, Declared: filepart.Size, Unfinished: 1}) {
				t.Fatalf("before: %+v", u)
			}
			p.must(end(p))
			if u := p.usage(); u != (store.FileUsage{}) {
				t.Errorf("after: %+v", u)
			}
			p.wantBlobs(p.bob, 0)
		})
	}
}

func TestMissingContentDoesNotCount(t *testing.T) {
	p := newFilePair(t)
	id := p.queue([]byte("content"))
	p.round()
	blob := p.wantBlobs(p.bob, 1)[0]
	p.must(os.Rename(blob, blob+".unknown"))
	var orphan string
	p.must(p.bob.Store().ReconcileFiles(t.Context(), func(path string) error { orphan = path; return nil }))
	if f := p.file(p.bob, id); f.Stored || p.usage().Bytes != 0 || orphan != blob+".unknown" {
		t.Errorf("without its content: %+v, %+v, orphan %q", f, p.usage(), orphan)
	}
	p.must(os.Rename(orphan, blob))
	_, err := p.bob.Upkeep(t.Context())
	if p.must(err); p.usage().Bytes != 7 {
		t.Errorf("with its content back: %+v", p.usage())
	}
	p.wantReceived(id, []byte("content"))
}

func TestLatePartIsNotHashedWithTheWholeFile(t *testing.T) {
	p := newFilePair(t)
	const parts = 10
	id, content := suite.NewMessageID(), randomContent(parts*filepart.Size)
	for i := int64(parts - 1); i >= 0; i-- {
		p.injectPart(id, int64(len(content)), i, content[i*filepart.Size:][:filepart.Size])
	}
	p.must(p.bob.Store().View(t.Context(), func(tx *store.Tx) error {
		f, _, err := tx.ReceivedFile(p.alice.ACEID(), id)
		if f.Parts != parts || f.Hashed == parts {
			t.Errorf("one transaction has hashed %d of %d parts", f.Hashed, f.Parts)
		}
		return err
	}))
	p.injectMessage(id, content)
	p.wantReceived(id, content)
}
