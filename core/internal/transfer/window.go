package transfer

import (
	"time"

	"github.com/ace-toolkit/ace/core/internal/filepart"
)

// Load is a number of packets and the bytes that they occupy at a relay.
type Load struct{ Packets, Bytes int64 }

// Plus returns the sum of two loads.
func (l Load) Plus(m Load) Load { return Load{l.Packets + m.Packets, l.Bytes + m.Bytes} }

const (
	// packetOverhead is an upper bound for the size of a packet without its body.
	packetOverhead = 9 << 10
	// FullPart is the cost of a part of the full size, which is Base64-encoded twice.
	FullPart = filepart.Size*16/9 + packetOverhead
)

// BodyLimitAdvice is the next step when a proxy refuses parts as too large.
const BodyLimitAdvice = "ask the relay's operator to raise the proxy's body limit to 3 MiB (nginx: client_max_body_size 3m)"

// Cost returns the load of a part. The last part also pays for the file's message.
func Cost(fileSize, index int64) Load {
	cost := Load{1, filepart.Length(fileSize, index)*16/9 + packetOverhead}
	if index == filepart.Count(fileSize)-1 {
		return cost.Plus(Load{1, packetOverhead})
	}
	return cost
}

// SyncCost returns the load of a sync.
func SyncCost() Load { return Load{1, packetOverhead} }

// The part of a relay's room that files leave to other messages: an eighth, up to these.
const (
	reservedPackets = 500
	reservedBytes   = 4 << 20
)

// Window limits the load of the unconfirmed parts to one peer. The zero value is the
// window for a route that has not reported its room: 9 MiB of content, which is half of
// what our relay queued for one sender before it made such reports.
type Window Load

// WindowFor returns the window after a relay, which may hold the unconfirmed load,
// has reported its remaining room.
func WindowFor(unconfirmed, room Load) Window {
	all := unconfirmed.Plus(room)
	return Window{
		Packets: max(1, all.Packets-min(all.Packets/8, reservedPackets)),
		Bytes:   max(1, all.Bytes-min(all.Bytes/8, reservedBytes)),
	}
}

func (w Window) orDefault() Window {
	if w == (Window{}) {
		return Window{Packets: 2000, Bytes: 12*FullPart + packetOverhead}
	}
	return w
}

// AtMost returns the window, reduced to the given bytes.
func (w Window) AtMost(bytes int64) Window {
	w = w.orDefault()
	w.Bytes = min(w.Bytes, bytes)
	return w
}

// Admits reports whether a part may follow the unconfirmed load. One part always may, so
// that a transfer learns when the relay has room again.
func (w Window) Admits(unconfirmed, part Load) bool {
	w, all := w.orDefault(), unconfirmed.Plus(part)
	return unconfirmed.Packets == 0 || all.Packets <= w.Packets && all.Bytes <= w.Bytes
}

// The bounds of a [Pace], in bytes at a relay.
const (
	minLiveWindow = 3*FullPart + packetOverhead
	maxLiveWindow = 64 * FullPart
	maxRound      = 32 * FullPart

	sampleInterval = 200 * time.Millisecond
)

// The seconds of silence after which a recipient counts as offline. One that has answered
// but never confirmed two parts in quick succession may be on a slow line.
const (
	offlineSeconds     = 5
	slowOfflineSeconds = 120
)

// Pace adapts a running transfer to the speed of the uplink and of the recipient. The
// zero value starts slowly.
type Pace struct {
	round, live int64
	confirmed   int64 // bytes since the start of the sample
	sampled     time.Time
	fast        bool // the recipient has confirmed more than a part per second
}

// Round returns how many bytes to post before recording the results: about one second
// of the uplink. A crash repeats no more than that.
func (p *Pace) Round() int64 { return max(p.round, FullPart+packetOverhead) }

// Posted records that a round posted bytes within took.
func (p *Pace) Posted(bytes int64, took time.Duration) {
	perSecond := int64(float64(bytes) / max(took, time.Millisecond).Seconds())
	if took < time.Second { // a short round may have been small, so it does not slow the pace
		perSecond = max(perSecond, p.round)
	}
	p.round = min(perSecond, 4*p.Round(), maxRound)
}

// Live returns the window for a recipient that is reading: what it confirms in about one
// second. Other messages wait no longer than that behind the parts.
func (p *Pace) Live() int64 { return min(max(p.live, minLiveWindow), maxLiveWindow) }

// Confirmed records that receipts have arrived for bytes, which may be 0.
func (p *Pace) Confirmed(bytes int64, now time.Time) {
	if p.sampled.IsZero() {
		p.sampled = now
	}
	p.confirmed += bytes
	if took := now.Sub(p.sampled); took >= sampleInterval && p.confirmed > 0 {
		p.live = int64(float64(p.confirmed) / took.Seconds())
		p.confirmed, p.sampled = 0, now
	}
	p.fast = p.fast || p.live > FullPart || bytes > 2*FullPart
}

// Reading reports whether the recipient counts as online, given when the transfer started
// and when the recipient last answered, in Unix seconds.
func (p *Pace) Reading(started, heard, now int64) bool {
	if heard >= started && !p.fast {
		return now-heard < slowOfflineSeconds
	}
	return now-max(started, heard) < offlineSeconds
}
