package roomcmd

import (
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/mailbox"
	"github.com/ace-toolkit/ace/internal/app/view"
)

func TestTranscriptShowsTheTimeOfWriting(t *testing.T) {
	t.Parallel()
	const written, arrived = 1700000000, 1700090000
	var b strings.Builder
	p := &view.Page{W: &b, Now: func() int64 { return arrived }}
	shown := newPost(mailbox.Message{Room: mailbox.Room{ID: "id"}, Peer: mailbox.Peer{Petname: "ann"}, WrittenAt: written, At: arrived, Damaged: true}, "")
	transcript{shown}.Render(p)
	if !strings.Contains(b.String(), p.Time(written)) || shown.At != arrived {
		t.Errorf("at is %d in:\n%s", shown.At, b.String())
	}
}
