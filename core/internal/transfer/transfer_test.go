package transfer

import (
	"testing"
	"time"

	"github.com/ace-toolkit/ace/core/internal/filepart"
)

func TestReceiveEveryPacketInEveryStage(t *testing.T) {
	packets := []Packet{
		{Kind: Message, Size: 9}, {Kind: Message, Size: 8},
		{Kind: Part, Size: 9}, {Kind: Part, Size: 9, Stored: true}, {Kind: Part, Size: 8},
		{Kind: Sync}, {Kind: Sync, Confirmed: 2}, {Kind: Sync, Confirmed: 99},
		{Kind: Cancel},
	}
	const ok, invalid, repeat = Confirm, RejectInvalid, RepeatRefusal
	for name, c := range map[string]struct {
		file Incoming
		want [9]Action
	}{
		"unknown":   {Incoming{}, [9]Action{Admit, Admit, Admit, Admit, Admit, ok, RejectLost, RejectLost, ok}},
		"one part":  {Incoming{Arriving, ByParts, 9, 1, 2}, [9]Action{Announce, invalid, StorePart, ok, invalid, ok, RefuseLost, RefuseLost, Discard}},
		"all parts": {Incoming{Arriving, ByParts, 9, 2, 2}, [9]Action{Deliver, invalid, StorePart, ok, invalid, ok, ok, RefuseLost, Discard}},
		"complete":  {Incoming{Complete, ByParts, 9, 2, 2}, [9]Action{Duplicate, Duplicate, ok, ok, ok, ok, ok, ok, ok}},
		"deleted":   {Incoming{Stage: Deleted}, [9]Action{Duplicate, Duplicate, ok, ok, ok, ok, ok, ok, ok}},
		"refused":   {Incoming{Refused, ByParts, 9, 1, 2}, [9]Action{repeat, repeat, repeat, repeat, repeat, repeat, repeat, repeat, ok}},
		"ours":      {Incoming{Stage: Ours}, [9]Action{invalid, invalid, invalid, invalid, invalid, invalid, invalid, invalid, invalid}},
	} {
		for i, p := range packets {
			got := Receive(c.file, p)
			if got != c.want[i] {
				t.Errorf("%s, %+v: action %d, want %d", name, p, got, c.want[i])
			}
			if got >= Admit && c.file.Stage > Arriving {
				t.Errorf("%s, %+v: the packet changes a file that has ended", name, p)
			}
		}
	}
}

func TestReceiveOffers(t *testing.T) {
	packets := []Packet{{Kind: Offer, Size: 9}, {Kind: Offer, Size: 8}, {Kind: Part, Size: 9}, {Kind: Message, Size: 9}}
	for name, c := range map[string]struct {
		file Incoming
		want [4]Action
	}{
		"unknown":     {Incoming{}, [4]Action{Admit, Admit, Admit, Admit}},
		"no content":  {Incoming{Arriving, ByParts, 9, 0, 2}, [4]Action{Download, RejectInvalid, StorePart, Announce}},
		"one part":    {Incoming{Arriving, ByParts, 9, 1, 2}, [4]Action{Download, RejectInvalid, StorePart, Announce}},
		"downloading": {Incoming{Arriving, ByUpload, 9, 1, 2}, [4]Action{Download, RejectInvalid, ChangeToParts, Announce}},
		"downloaded":  {Incoming{Arriving, ByUpload, 9, 2, 2}, [4]Action{Deliver, RejectInvalid, ChangeToParts, Deliver}},
		"complete":    {Incoming{Complete, ByUpload, 9, 2, 2}, [4]Action{Duplicate, Duplicate, Confirm, Duplicate}},
		"refused":     {Incoming{Refused, ByUpload, 9, 1, 2}, [4]Action{RepeatRefusal, RepeatRefusal, RepeatRefusal, RepeatRefusal}},
	} {
		for i, p := range packets {
			if got := Receive(c.file, p); got != c.want[i] {
				t.Errorf("%s, %+v: action %d, want %d", name, p, got, c.want[i])
			}
		}
	}
}

func TestNextForEveryStateAndEvent(t *testing.T) {
	for state, want := range map[string][7]string{ // AllPosted, PartsLost, Settled, Stopped, Notified, TimedOut, Retried
		Open:       {Posted, Open, Ended, Cancelling, Open, Expired, Open},
		Posted:     {Posted, Open, Ended, Cancelling, Posted, Expired, Posted},
		Expired:    {Expired, Expired, Ended, Cancelling, Expired, Expired, Open},
		Cancelling: {Cancelling, Cancelling, Ended, Cancelling, Ended, Cancelling, Cancelling},
		Ended:      {Ended, Ended, Ended, Ended, Ended, Ended, Ended},
	} {
		for e := AllPosted; e <= Retried; e++ {
			if got := Next(state, e); got != want[e] {
				t.Errorf("%s after event %d: %s, want %s", state, e, got, want[e])
			}
		}
	}
}

func TestDeclaredBytesCountOnlyAtAdmission(t *testing.T) {
	q := Quota{Total: 100, Stored: 10, Declared: 80}
	if !q.Admits(10) || q.Admits(11) || !q.Fits(90) || q.Fits(91) {
		t.Errorf("%+v admits or fits the wrong sizes", q)
	}
}

// fill returns the load after posting the given part until the window is full.
func fill(w Window, part Load) (l Load, parts int) {
	for ; w.Admits(l, part); parts++ {
		l = l.Plus(part)
	}
	return l, parts
}

func TestWindowCountsBytes(t *testing.T) {
	full, tiny := Cost(1<<30, 0), Cost(10, 0)
	if _, n := fill(Window{}, full); n != 12 {
		t.Errorf("the default window takes %d full parts, want 12", n)
	}
	if _, n := fill(Window{}, tiny); n < 900 {
		t.Errorf("the default window takes only %d tiny files", n)
	}
	room := Load{5000, 256 << 20}
	if l, n := fill(WindowFor(Load{}, room), full); n*filepart.Size < 100<<20 || room.Bytes-l.Bytes < reservedBytes {
		t.Errorf("%d parts take %+v of %+v", n, l, room)
	}
	if l, n := fill(WindowFor(Load{}, room), tiny); n < 2000 || room.Packets-l.Packets < reservedPackets {
		t.Errorf("%d tiny files take %+v of %+v", n, l, room)
	}
	if _, n := fill(WindowFor(Load{}, Load{}), full); n != 1 {
		t.Errorf("a full relay is offered %d parts, want 1", n)
	}
	if unread := (Load{200, 250 << 20}); !WindowFor(unread, room).Admits(unread, full) {
		t.Error("unread receipts keep the window closed although the relay has room")
	}
}

func TestSlowRecipientIsNotTakenForOffline(t *testing.T) {
	var p Pace
	if !p.Reading(100, 0, 104) || p.Reading(100, 0, 105) || !p.Reading(100, 101, 190) || p.Reading(100, 101, 230) {
		t.Error("before any confirmation, the timeouts are wrong")
	}
	p.Confirmed(3*FullPart, time.Unix(102, 0))
	if !p.Reading(100, 102, 106) || p.Reading(100, 102, 107) {
		t.Error("a fast recipient is not offline after five seconds")
	}
}

func TestPaceFollowsTheLine(t *testing.T) {
	var p Pace
	now := time.Unix(0, 0)
	for range 5 {
		p.Posted(p.Round(), 50*time.Millisecond)
		p.Confirmed(p.Live(), now)
		now = now.Add(sampleInterval)
	}
	if p.Round() != maxRound || p.Live() != maxLiveWindow {
		t.Errorf("on a fast line: round %d, window %d", p.Round(), p.Live())
	}
	p.Posted(p.Round(), time.Minute)
	p.Confirmed(FullPart, now.Add(time.Minute))
	if p.Round() > 2*FullPart || p.Live() != minLiveWindow {
		t.Errorf("on a slow line: round %d, window %d", p.Round(), p.Live())
	}
}
