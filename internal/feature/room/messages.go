package room

import (
	_ "embed"
	"sync"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/feature"
	"github.com/ace-toolkit/ace/internal/feature/room/queue"
)

// The IDs of the two profiles. The second adds signed statements, and is also their signing action.
const (
	ProfileID     = "ace-toolkit:room:1"
	SyncProfileID = "ace-toolkit:room:2"
)

// The control messages.
const (
	syncType   = "ace-toolkit:room:sync:2"
	inviteType = "ace-toolkit:room:invite:1"
	reportType = "ace-toolkit:room:report:1"
	permitType = "ace-toolkit:room:permit:1"
	leaveType  = "ace-toolkit:room:leave:1"
	rosterType = "ace-toolkit:room:roster:1"
	keepType   = "ace-toolkit:room:keep:1"
)

var (
	//go:embed room.json
	manifestText []byte
	//go:embed sync.json
	syncManifestText []byte

	manifest     = sync.OnceValue(func() *profile.Manifest { return mustParse(manifestText) })
	syncManifest = sync.OnceValue(func() *profile.Manifest { return mustParse(syncManifestText) })
)

func mustParse(text []byte) *profile.Manifest {
	m, err := profile.ParseManifest(text)
	if err != nil {
		panic("ace: internal error: room manifest: " + err.Error())
	}
	return m
}

// invite offers a contact a place in a room.
type invite struct {
	Room    string `json:"room"`
	Title   string `json:"title"`
	Members int    `json:"members"`
}

// report tells which roster the sender has. With Name, it accepts an invitation.
type report struct {
	Room    string   `json:"room"`
	Number  int64    `json:"number"`
	Name    string   `json:"name,omitempty"`
	Permits []permit `json:"permits,omitempty"` // to forward; ACEID is the subject
}

// permit is a delivery permit in its canonical JSON.
type permit struct {
	ACEID  string `json:"aceId"`
	Permit string `json:"permit"`
}

// forwarded brings a member a permit. ACEID is the issuer.
type forwarded struct {
	Room string `json:"room"`
	permit
}

// control handles a control message, whose body has matched its schema.
func (tx txn) control(m feature.Message) error {
	tx.WantTurn()
	switch m.Type {
	case rosterType:
		return queue.Handle(m, tx.onRoster)
	case syncType:
		return queue.Handle(m, tx.onSync)
	case inviteType:
		return queue.Handle(m, tx.onInvite)
	case reportType:
		return queue.Handle(m, tx.onReport)
	case permitType:
		return queue.Handle(m, tx.onPermit)
	case keepType:
		return queue.Handle(m, tx.onKeep)
	case leaveType:
		return queue.Handle(m, tx.onLeave)
	}
	return tx.posts().Control(m) // it ignores restore, whose tag only earlier releases can check
}
