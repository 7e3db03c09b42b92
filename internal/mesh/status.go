package mesh

import (
	"maps"
	"slices"
	"strings"
)

// The kinds of [Event]. Refused deposits are counters and never events, because
// a log of them would reveal the node's quotas and contacts.
const (
	EventLinkUp       = "link.up"              // Peer, Direction, Addr, Tier
	EventLinkDown     = "link.down"            // Peer, Direction, Addr, Reason
	EventLinkRefused  = "link.refused"         // Direction, Addr, Reason
	EventStored       = "custody.held"         // Record, MessageID, Depositor, ExpiresAt
	EventDelivered    = "custody.delivered"    // Record, MessageID, Depositor, To
	EventReoriginated = "custody.reoriginated" // Record, MessageID, Depositor, To
	EventExpired      = "custody.expired"      // Record, MessageID, Depositor
	EventReceipt      = "custody.receipt"      // at the depositor: Peer, MessageID, ExpiresAt
	EventStoreError   = "custody.error"        // Reason
)

// Event reports a change to the operator. Times are Unix seconds.
type Event struct {
	Kind      string `json:"event"`
	At        int64  `json:"at"`
	Peer      string `json:"peer,omitempty"`
	Direction string `json:"direction,omitempty"` // "dial" or "accept"
	Addr      string `json:"addr,omitempty"`
	Tier      string `json:"tier,omitempty"` // "session" or "stranger"
	Reason    string `json:"reason,omitempty"`
	Record    string `json:"record,omitempty"`
	MessageID string `json:"message_id,omitempty"`
	Depositor string `json:"depositor,omitempty"`
	To        string `json:"to,omitempty"`
	ExpiresAt int64  `json:"expires_at,omitempty"`
}

// Status is the state of a node and its counters since it started.
type Status struct {
	Identity  string     `json:"identity"`
	StartedAt int64      `json:"started_at"`
	Listen    []string   `json:"listen"` // the bound addresses
	Links     LinkCounts `json:"links"`
	// Failed handshakes, and links that ended after they were up, by reason.
	LinkRefused map[string]int64 `json:"link_refused"`
	LinkClosed  map[string]int64 `json:"link_closed"`
	Relay       RelayStatus      `json:"relay"`
	Governor    GovernorStatus   `json:"governor"`
	Frames      FrameCounts      `json:"frames"`
	Own         OwnCounts        `json:"own"`
	Discovery   *Discovery       `json:"discovery"` // nil unless Config.Discover is set
}

// Discovery is the result of the last search for neighbours.
type Discovery struct {
	Networks []string `json:"networks"`        // those searched, such as 192.168.1.0/24
	Found    int      `json:"found"`           // other nodes that answered
	Error    string   `json:"error,omitempty"` // why this node cannot search or be found
}

// LinkCounts counts the links that are up and the peers that have none.
type LinkCounts struct {
	Up       int `json:"up"`
	Admitted int `json:"admitted"`
	Dialling int `json:"dialling"`
}

// RelayStatus says whether the node forwards other devices' frames.
type RelayStatus struct {
	Allowed  bool    `json:"allowed"`   // by the configuration
	GateOpen bool    `json:"gate_open"` // by the battery
	Battery  Battery `json:"battery"`
}

// GovernorStatus describes the forwarding queue and what became of its frames.
type GovernorStatus struct {
	Queued        int   `json:"queued"`
	MaxQueued     int   `json:"max_queued"`
	QueuedBytes   int   `json:"queued_bytes"`
	Forwarded     int64 `json:"forwarded"`     // frames that reached a link
	Transmissions int64 `json:"transmissions"` // copies of those frames
	Suppressed    int64 `json:"suppressed"`
	Abandoned     int64 `json:"abandoned"`
	RelayOff      int64 `json:"relay_off"`
	PeerRate      int64 `json:"peer_rate"` // frames that waited for their neighbour's rate
	HopLimit      int64 `json:"hop_limit"`
	QueueFull     int64 `json:"queue_full"` // frames that waited for room, and own receipts that found none
	CacheEvicted  int64 `json:"cache_evicted"`
}

// FrameCounts counts received frames, without keepalives.
type FrameCounts struct {
	Received int64            `json:"received"`
	Dropped  map[string]int64 `json:"dropped"`
}

// OwnCounts counts this device's attempts and the custody receipts for them.
type OwnCounts struct {
	Direct           int64 `json:"direct"` // packets for a neighbour itself, receipts included
	Offered          int64 `json:"offered"`
	WithRequest      int64 `json:"with_request"` // copies written with a deposit request
	ReceiptsReceived int64 `json:"receipts_received"`
	ReceiptsIgnored  int64 `json:"receipts_ignored"`
}

// Peers lists the neighbours and the configured peers that have no link.
type Peers struct {
	Peers    []Peer     `json:"peers"`
	Dialling []Dialling `json:"dialling"`
}

// Peer is a neighbour that is up.
type Peer struct {
	Peer         string  `json:"peer"`
	Tier         string  `json:"tier"`
	Direction    string  `json:"direction"`
	Addr         string  `json:"addr"`
	UpAt         int64   `json:"up_at"`
	DataVersions []int64 `json:"data_versions"`
	FramesIn     int64   `json:"frames_in"`
	FramesOut    int64   `json:"frames_out"`
}

// Dialling is a configured peer that has no link.
type Dialling struct {
	Addr       string `json:"addr"`
	NextTryAt  int64  `json:"next_try_at"`
	LastReason string `json:"last_reason"`          // "" before the first failure
	LastError  string `json:"last_error,omitempty"` // the network's error, if dialling failed
}

// Status returns a snapshot.
func (n *Node) Status() Status {
	battery := n.battery.read()
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.status
	s.Listen = slices.Clone(s.Listen)
	s.LinkRefused, s.LinkClosed = maps.Clone(s.LinkRefused), maps.Clone(s.LinkClosed)
	s.Frames.Dropped = maps.Clone(s.Frames.Dropped)
	s.Links = LinkCounts{Up: len(n.links), Dialling: len(n.dialling())}
	for _, l := range n.links {
		if l.standing == Admitted {
			s.Links.Admitted++
		}
	}
	s.Relay = RelayStatus{n.cfg.AllowRelay, battery.allowsForwarding(n.cfg), battery}
	s.Governor.Queued, s.Governor.MaxQueued = len(n.queue)+len(n.redeliveries), maxQueuedForwards
	s.Governor.QueuedBytes, s.Governor.CacheEvicted = n.queuedBytes, n.seen.evicted
	return s
}

// Peers returns a snapshot, with the neighbours sorted by ACE ID.
func (n *Node) Peers() Peers {
	n.mu.Lock()
	defer n.mu.Unlock()
	peers := []Peer{}
	for _, l := range n.links {
		peers = append(peers, Peer{
			Peer: l.peer, Tier: l.standing.tier(), Direction: l.role, Addr: l.addr, UpAt: l.upAt,
			DataVersions: slices.Clone(l.dataVersions), FramesIn: l.framesIn, FramesOut: l.framesOut,
		})
	}
	slices.SortFunc(peers, func(a, b Peer) int { return strings.Compare(a.Peer, b.Peer) })
	return Peers{peers, n.dialling()}
}

// dialling requires Node.mu.
func (n *Node) dialling() []Dialling {
	list := []Dialling{}
	for _, d := range n.diallers {
		if !d.linked {
			list = append(list, d.status)
		}
	}
	return list
}
