package roster

// Dispute says how a member disagrees with this identity. The member's next sync with a digest decides
// again. The values are stored.
type Dispute int64

// The values of a [Dispute]. All except OtherOwner also end with the next roster.
const (
	NoDispute    Dispute = 0
	OtherList    Dispute = 1 // it has stated a change without a proof, or a comparison has ended without agreement
	OtherOwner   Dispute = 2 // there are two transfers for one term, which only a person can repair
	RejectedPost Dispute = 3 // it does not take both sides for members
)

// Peer is what this identity knows of another member's state.
type Peer struct {
	ACEID string
	Version
	Stated  string // the digest in its last sync
	Told    string // the digest in the last sync to it
	Dispute Dispute
	Ask     bool // a sync to it asks for an answer, until one is delivered
}

// Peer returns what is known of a member's state.
func (s *State) Peer(aceID string) Peer {
	for i := range s.Peers {
		if s.Peers[i].ACEID == aceID {
			return s.Peers[i]
		}
	}
	return Peer{ACEID: aceID}
}

// peer is Peer for a change. Nothing is kept about an identity without an entry.
func (t *transition) peer(aceID string) *Peer {
	for i := range t.Peers {
		if t.Peers[i].ACEID == aceID {
			return &t.Peers[i]
		}
	}
	if t.Members.index(aceID) < 0 {
		return &Peer{}
	}
	t.Peers = append(t.Peers, Peer{ACEID: aceID})
	return &t.Peers[len(t.Peers)-1]
}

// assume records the version of a member, without a sync that states it.
func (t *transition) assume(aceID string, v Version) {
	p := t.peer(aceID)
	p.Version, p.Stated = v, ""
}

// Sync is a received sync.
type Sync struct {
	Message
	Version
	Digest string // "" unless the sender takes both sides for members
	Asks   bool
}

func (e Sync) apply(t *transition) error {
	unproven, err := t.receive(&e.Message)
	switch {
	case err != nil:
	case e.Digest == "": // the sender may lack the proof of this identity's departure
		if unproven && t.Members.Has(e.From) && t.Peer(e.From).Dispute != OtherOwner {
			t.peer(e.From).Dispute = OtherList
		}
	case t.Status != Joined:
		t.peer(e.From).Version = e.Version // after a restore, it lacks transfers that it was known to have
		t.declineTransfer(&e)
		t.correctSender(&e.Message)
		if t.recallSender(&e.Message) {
			t.request(e.From, Notice{Kind: NoticeState, Replaces: true})
		}
	case t.Members.Has(e.From):
		t.compare(&e, unproven)
	case t.recallSender(&e.Message) || t.Members.index(e.From) >= 0:
		t.request(e.From, Notice{Kind: NoticeState, Replaces: true})
	}
	return err
}

// compare compares the state with that of a present member. The same two states are compared only once,
// so the exchange ends even without agreement.
func (t *transition) compare(e *Sync, unproven bool) {
	p, own := t.peer(e.From), t.digest()
	differs, repeated := e.Digest != own, e.Digest == p.Stated && own == p.Told
	switch {
	case e.Owner != t.Owner && (e.Term == t.Term || p.Dispute == OtherOwner):
		p.Dispute = OtherOwner
	// Any other member with an older version is only behind, and warns its own user.
	case differs && unproven, differs && repeated && (e.Version == t.Version || e.Owner == e.From && e.Owner != t.Owner):
		p.Dispute = OtherList
	default:
		p.Dispute = NoDispute
	}
	p.Version, p.Stated, t.Unconfirmed = e.Version, e.Digest, false
	p.Ask = p.Ask && !e.Asks // otherwise two members could keep asking each other
	if e.Asks || differs && !repeated {
		t.request(e.From, Notice{Kind: NoticeState, Replaces: true})
	}
}

// Heard is the roster number in a post or a report.
type Heard struct {
	From   string
	Number Number
	Legacy bool // the sender has only the first profile
}

func (e Heard) apply(t *transition) error {
	switch {
	case t.Status != Joined || t.Members.index(e.From) < 0:
	case !t.Members.Has(e.From):
		t.request(e.From, Notice{Kind: NoticeState})
	case e.Number == t.Number: // after a restore, the post may be as old as the backup
		if t.Unconfirmed && !e.Legacy || t.hasPending() && t.Peer(e.From).Told != t.digest() {
			t.request(e.From, Notice{Kind: NoticeState})
		}
	default:
		assumed := Version{Number: e.Number}
		if e.Number > t.Number {
			assumed.Term = t.Term
		}
		if p := t.Peer(e.From); p.Number != e.Number || !p.after(t.Version) { // a post does not show a later term
			t.assume(e.From, assumed)
		}
		t.request(t.comparesWith(e), Notice{Kind: NoticeState})
	}
	return nil
}

// Rejected says that a member has rejected a post with not_permitted. It may have left, or it may not
// list this identity.
type Rejected struct {
	By     string
	Legacy bool // such a member could not end a dispute
}

func (e Rejected) apply(t *transition) error {
	if t.Status != Joined || !t.Members.Has(e.By) {
		return nil
	}
	p := t.peer(e.By)
	if p.Version = (Version{}); !e.Legacy && p.Dispute == NoDispute {
		p.Dispute = RejectedPost
	}
	t.request(e.By, Notice{Kind: NoticeState, Replaces: true}) // a sync in flight may not ask for an answer
	return nil
}

// Posted says that this identity has written a post. It asks each member with a dispute again, because
// one that has caught up in the meantime has no other reason to say so.
type Posted struct{}

func (Posted) apply(t *transition) error {
	for i := range t.Peers {
		if p := &t.Peers[i]; p.Dispute != NoDispute && t.Status == Joined && t.Members.Has(p.ACEID) {
			p.Ask = true
			t.request(p.ACEID, Notice{Kind: NoticeState})
		}
	}
	return nil
}

// Compare starts a comparison with a member for a reason outside these rules.
type Compare struct {
	With    string
	InFull  bool // the member gets every statement, whatever it was known to have
	IfOther bool // only if the member is not known to have this version
}

func (e Compare) apply(t *transition) error {
	if e.InFull {
		t.assume(e.With, Version{})
	}
	if !e.IfOther || t.Peer(e.With).Version != t.Version {
		t.request(e.With, Notice{Kind: NoticeState, Replaces: e.InFull})
	}
	return nil
}

// Queued says that a [NoticeState] has got its content. Nothing becomes owed by it.
type Queued struct{ To string }

func (e Queued) apply(t *transition) error {
	t.peer(e.To).Told = t.currentDigest()
	return nil
}

// Delivered says that a [NoticeState] has a receipt. The member is assumed to have the version that it
// was sent; if it has not, it answers. Nothing becomes owed by it.
type Delivered struct{ To string }

func (e Delivered) apply(t *transition) error {
	p := t.peer(e.To)
	if p.Ask = false; p.Told == t.currentDigest() && t.after(p.Version) {
		p.Version = t.Version
	}
	return nil
}

// Doubt says why the members of a room may be out of date. The zero value is no doubt.
type Doubt struct {
	Restored  bool     // no other member has confirmed the room since a backup was restored
	Inherited bool     // this identity is a new owner that lacks its predecessor's last roster
	Ownerless bool     // the owner has left, and no successor is known
	Members   []string // have stated a newer state, another owner or another list, and have not proved it
	Rejecters []string // have rejected a post, and have not confirmed that they share the room
}

// Doubt returns the reasons to warn the user. It reads no statements.
func (s *State) Doubt() (d Doubt) {
	if s.Status != Joined {
		return d
	}
	if len(s.Members.Present()) > 1 {
		d.Restored, d.Inherited = s.Unconfirmed, s.owns() && !s.hasRoster()
	}
	d.Ownerless = !s.Members.Has(s.Owner)
	for _, p := range s.Peers {
		switch {
		case p.Dispute == NoDispute && !p.after(s.Version) || !s.Members.Has(p.ACEID):
		case p.Dispute == RejectedPost:
			d.Rejecters = append(d.Rejecters, p.ACEID)
		default:
			d.Members = append(d.Members, p.ACEID)
		}
	}
	return d
}
