package inboxloop

import (
	"testing"
	"testing/synctest"

	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/testing/bubble"
)

// A listener that is slower than its stream holds a page of bytes, not a hundred parts of a file.
func TestStreamReadsOnePageAhead(t *testing.T) {
	t.Parallel()
	for size, want := range map[int64]int{10 << 10: wire.MaxInboxPage - 1, transfer.FullPart: 5, wire.MaxSendBodyBytes: 3} {
		bubble.Test(t, func(t *testing.T) {
			buffer := newStreamBuffer(wire.MaxInboxPage - 1)
			go func() {
				defer close(buffer.events)
				for range 3 * wire.MaxInboxPage {
					buffer.put(t.Context(), streamEvent{size: size})
				}
			}()
			for range 2 {
				if synctest.Wait(); len(buffer.events) != want {
					t.Errorf("%d entries of %d bytes are buffered, want %d", len(buffer.events), size, want)
				}
				buffer.take(<-buffer.events)
			}
			for first := range buffer.events {
				buffer.take(first)
			}
		})
	}
}
