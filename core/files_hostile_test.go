package core_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// inject hands Bob a packet of the file profile from Alice, which bypasses her sender.
func (p *filePair) inject(messageID, messageType string, body wire.Value) (events []core.Event) {
	p.t.Helper()
	if p.bobKey == nil {
		peer, err := p.alice.Lookup(p.t.Context(), p.bob.ACEID())
		p.must(err)
		p.bobKey, err = suite.ParseEncapsulationKey(peer.Descriptor.Prekey)
		p.must(err)
	}
	content := packet.Content{Type: messageType, Body: body, Prekey: p.bobKey.PublicKey()}
	for _, m := range file.Manifest().Messages {
		if m.Type == messageType {
			content.SchemaDigest = m.Digest
		}
	}
	plaintext, err := content.Canonical()
	p.must(err)
	sealed, err := packet.Seal(p.alice.config.Identity, p.bob.ACEID(), messageID, p.relay.clock(), plaintext, p.bobKey)
	p.must(err)
	_, _, err = p.bob.ReceiveDirect(p.t.Context(), sealed, func(e core.Event) { events = append(events, e) })
	p.must(err)
	return events
}

func (p *filePair) injectPart(id string, size, index int64, data []byte) []core.Event {
	return p.inject(suite.NewMessageID(), filepart.PartType, filepart.Part{FileID: id, FileSize: size, Index: index, Data: data}.Body())
}

func (p *filePair) injectMessage(id string, content []byte) []core.Event {
	return p.inject(id, file.ID, file.Info{Name: "a", Size: int64(len(content)), SHA256: suite.Hex256(content)}.Body())
}

// TestEveryFilePacketInEveryState checks the state of Bob's file after each packet, and
// that no packet changes the content of a complete or an outgoing file.
func TestEveryFilePacketInEveryState(t *testing.T) {
	p := newFilePair(t)
	content, other := []byte("content"), []byte("CONTENT")
	sync := func(confirmed int64) func(string) {
		return func(id string) { p.inject(suite.NewMessageID(), filepart.SyncType, filepart.SyncBody(id, confirmed)) }
	}
	packets := []struct {
		name string
		send func(id string)
	}{
		{"part", func(id string) { p.injectPart(id, 7, 0, other) }},
		{"part of another size", func(id string) { p.injectPart(id, 3, 0, other[:3]) }},
		{"message", func(id string) { p.injectMessage(id, content) }},
		{"message with another digest", func(id string) { p.injectMessage(id, other) }},
		{"sync", sync(0)},
		{"sync of too many parts", sync(99)},
		{"cancel", func(id string) { p.inject(suite.NewMessageID(), filepart.CancelType, filepart.CancelBody(id)) }},
	}
	const open, done, queued = core.StateReceiving, core.StateReceived, core.StateQueued
	const mismatch, lost, cancelled = string(file.DigestMismatch), string(file.PartsLost), string(file.Cancelled)
	arriving := func() string {
		id := suite.NewMessageID()
		p.injectPart(id, 7, 0, content)
		return id
	}
	for _, state := range []struct {
		name  string
		enter func() (id string)
		after []string // by packet
	}{
		{"unknown", suite.NewMessageID, []string{open, open, open, open, "", "", ""}},
		{"arriving", arriving, []string{open, open, done, mismatch, open, lost, cancelled}},
		{"complete", func() string {
			id := arriving()
			p.injectMessage(id, content)
			return id
		}, []string{done, done, done, done, done, done, done}},
		{"refused", func() string {
			id := arriving()
			p.must(p.bob.CancelFile(t.Context(), p.alice.ACEID(), id))
			return id
		}, []string{cancelled, cancelled, cancelled, cancelled, cancelled, cancelled, cancelled}},
		{"outgoing", func() string {
			staged, err := p.bob.StageFile(t.Context(), "mine", bytes.NewReader(content))
			p.must(err)
			defer staged.Close()
			out, err := p.bob.Enqueue(t.Context(), staged.Message(p.alice.ACEID()))
			p.must(err)
			return out.MessageID
		}, []string{queued, queued, queued, queued, queued, queued, queued}},
	} {
		for i, c := range packets {
			id := state.enter()
			c.send(id)
			list, err := p.bob.Files(t.Context(), id)
			p.must(err)
			got := ""
			for _, f := range list {
				if f.State == core.StateRefused {
					f.State = f.Code
				}
				got += f.State
			}
			name := fmt.Sprintf("%s, %s", state.name, c.name)
			if got != state.after[i] {
				t.Errorf("%s: the file is %q, want %q", name, got, state.after[i])
			}
			if stored, err := p.received(id); (got == done || got == queued) && !bytes.Equal(stored, content) {
				t.Errorf("%s: bob reads %q and %v", name, stored, err)
			}
		}
	}
}
