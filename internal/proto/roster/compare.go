package roster

// Dispute says how a member disagrees with this identity. The member's next sync with a digest decides
// again. The values are stored.
type Dispute int64

// The values of a [Dispute]. All except OtherOwner also end with the next roster.
const (
	NoDispute    Dispute = 0
	OtherList    Dispute = 1 // it has stated a change without a proof, or a comparison has ended without agreement
	OtherOwner   Dispute = 2 // there are two transfers for one term, which only a person can repair
	RejectedPost Dispute = 3 // it does not regard both sides as members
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

// editPeer returns the record of a member for the caller to change, and adds it if necessary.
// Changes are discarded for an identity that has no entry in the room.
func (t *transition) editPeer(aceID string) *Peer {
	for i := range t.Peers {
		if t.Peers[i].ACEID == aceID {
			return &t.Peers[i]
		}
	}

	if !t.Members.hasEntry(aceID) {
		return &Peer{}
	}
	t.Peers = append(t.Peers, Peer{ACEID: aceID})
	return &t.Peers[len(t.Peers)-1]
}

// assumeVersion records the version of a member, without a sync that states it.
func (t *transition) assumeVersion(aceID string, v Version) {
	p := t.editPeer(aceID)
	p.Version = v
	p.Stated = ""
}

// Sync is a received sync.
type Sync struct {
	Message
	Version
	Digest string // "" unless the sender regards both sides as members
	Asks   bool
}

func (e Sync) apply(t *transition) error {
	unproven, err := t.receive(&e.Message)
	if err != nil {
		return err
	}

	switch {
	case e.Digest == "":
		// The sender regards one side as gone, and may lack the proof of this identity's departure.
		if unproven && t.Members.Has(e.From) && t.Peer(e.From).Dispute != OtherOwner {
			t.editPeer(e.From).Dispute = OtherList
		}
	case t.Status != Joined:
		t.answerAsNonMember(&e)
	case t.Members.Has(e.From):
		t.compare(&e, unproven)
	default:
		// A former member gets the proof of its departure. A stranger gets no answer.
		recalled := t.recallSender(&e.Message)
		if recalled || t.Members.hasEntry(e.From) {
			t.request(e.From, Notice{Kind: NoticeState, Replaces: true})
		}
	}
	return nil
}

// answerAsNonMember handles a sync whose sender wrongly regards this identity as a member.
func (t *transition) answerAsNonMember(e *Sync) {
	// After a restore, the sender lacks transfers that it was known to have.
	t.editPeer(e.From).Version = e.Version

	t.declineTransfer(e)
	t.correctSender(&e.Message)

	recalled := t.recallSender(&e.Message)
	if recalled {
		t.request(e.From, Notice{Kind: NoticeState, Replaces: true})
	}
}

// compare compares the state with that of a present member. The same two states are compared only once,
// so the exchange ends even without agreement.
func (t *transition) compare(e *Sync, unproven bool) {
	p := t.editPeer(e.From)
	ownDigest := t.digest()
	differs := e.Digest != ownDigest
	repeated := e.Digest == p.Stated && ownDigest == p.Told

	followsOtherOwner := e.Owner != t.Owner
	claimsRoom := followsOtherOwner && e.Owner == e.From
	// Any other member with an older version is only behind, and warns its own user.
	insists := repeated && (e.Version == t.Version || claimsRoom)
	switch {
	case followsOtherOwner && (e.Term == t.Term || p.Dispute == OtherOwner):
		p.Dispute = OtherOwner
	case differs && (unproven || insists):
		p.Dispute = OtherList
	default:
		p.Dispute = NoDispute
	}

	t.Unconfirmed = false
	p.Version = e.Version
	p.Stated = e.Digest
	if e.Asks {
		p.Ask = false // otherwise two members could keep asking each other
	}

	isNewDifference := differs && !repeated
	if e.Asks || isNewDifference {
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
	sender, known := t.Members.Find(e.From)
	if t.Status != Joined || !known {
		return nil
	}
	if sender.Gone {
		t.request(e.From, Notice{Kind: NoticeState})
		return nil
	}

	p := t.Peer(e.From)
	if e.Number == t.Number {
		// An equal number does not confirm a restored room, because the post may be as old as the backup.
		needsConfirmation := t.Unconfirmed && !e.Legacy
		mayLackStatement := t.hasPending() && p.Told != t.digest()
		if needsConfirmation || mayLackStatement {
			t.request(e.From, Notice{Kind: NoticeState})
		}
		return nil
	}

	// A post has no term, so it must not overwrite a later term that is known for its number.
	knownToBeAhead := p.Number == e.Number && p.after(t.Version)
	if !knownToBeAhead {
		assumed := Version{Number: e.Number}
		if e.Number > t.Number {
			assumed.Term = t.Term
		}
		t.assumeVersion(e.From, assumed)
	}

	t.request(t.peerToCompareWith(e), Notice{Kind: NoticeState})
	return nil
}

// Rejected says that a member has rejected a post with not_permitted. It may have left, or it may not
// list this identity.
type Rejected struct {
	By     string
	Legacy bool // such a member could not end a dispute
}

func (e Rejected) apply(t *transition) error {
	if !t.sharesRoomWith(e.By) {
		return nil
	}

	p := t.editPeer(e.By)
	p.Version = Version{} // the next sync assumes that the member has nothing
	if !e.Legacy && p.Dispute == NoDispute {
		p.Dispute = RejectedPost
	}

	// A sync in flight is replaced, because it might not ask for an answer.
	t.request(e.By, Notice{Kind: NoticeState, Replaces: true})
	return nil
}

// Posted says that this identity has written a post. It asks each member with a dispute again, because
// one that has caught up in the meantime has no other reason to say so.
type Posted struct{}

func (Posted) apply(t *transition) error {
	for i := range t.Peers {
		p := &t.Peers[i]
		if p.Dispute != NoDispute && t.sharesRoomWith(p.ACEID) {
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
		t.assumeVersion(e.With, Version{})
	}

	hasThisVersion := t.Peer(e.With).Version == t.Version
	if e.IfOther && hasThisVersion {
		return nil
	}
	t.request(e.With, Notice{Kind: NoticeState, Replaces: e.InFull})
	return nil
}

// Queued says that a [NoticeState] has got its content. It causes no notice.
type Queued struct{ To string }

func (e Queued) apply(t *transition) error {
	t.editPeer(e.To).Told = t.currentDigest()
	return nil
}

// Delivered says that a [NoticeState] has a receipt. The member is assumed to have the version that it
// was sent; if it has not, it answers. It causes no notice.
type Delivered struct{ To string }

func (e Delivered) apply(t *transition) error {
	p := t.editPeer(e.To)
	p.Ask = false

	gotCurrentState := p.Told == t.currentDigest()
	if gotCurrentState && t.after(p.Version) {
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
func (s *State) Doubt() Doubt {
	if s.Status != Joined {
		return Doubt{}
	}

	hasOtherMembers := len(s.Members.Present()) > 1
	doubt := Doubt{
		Restored:  hasOtherMembers && s.Unconfirmed,
		Inherited: hasOtherMembers && s.owns() && !s.hasRoster(),
		Ownerless: !s.Members.Has(s.Owner),
	}

	for _, p := range s.Peers {
		disagrees := p.Dispute != NoDispute || p.after(s.Version)
		if !disagrees || !s.Members.Has(p.ACEID) {
			continue
		}

		if p.Dispute == RejectedPost {
			doubt.Rejecters = append(doubt.Rejecters, p.ACEID)
		} else {
			doubt.Members = append(doubt.Members, p.ACEID)
		}
	}
	return doubt
}
