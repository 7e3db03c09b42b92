package feature

import "github.com/ace-toolkit/ace/core/wire"

// Contacts is what a feature may do with contacts, within one transaction.
type Contacts interface {
	// Pairings returns the links and joins, oldest first.
	Pairings() ([]Pairing, error)
	// FinishJoin marks an unanswered join as paired.
	FinishJoin(id string) error
	// CancelLinks cancels the unused places of a room's links, and returns how many links
	// had some.
	CancelLinks(room string) (int, error)
	// HoldsPermit reports whether a valid permit from a peer is held.
	HoldsPermit(peer string) (bool, error)
	// LackPermits returns the admitted peers that have no permit under the current signing key.
	LackPermits() ([]string, error)
	// Admit admits a peer that is not blocked. The caller has the owner's consent.
	Admit(peer string) error
	// IssuePermit returns a new permit for an admitted peer, in canonical JSON.
	IssuePermit(peer string) ([]byte, error)
	// HoldPermit verifies and stores the permit of a pinned peer. Code: invalid_authorization.
	HoldPermit(peer string, permit []byte) error
	// CheckNaming fails if the endpoint acts for an agent, and change would alter what a name
	// in the policy's rules means. It may run change, and then undoes it. Code: not_permitted.
	CheckNaming(change func() error) error
	// CheckNamingFor is CheckNaming for the caller that asked for a join, whichever endpoint
	// completes the join.
	CheckNamingFor(join Pairing, change func() error) error
	// End revokes a contact; [Host.NotifyRevoked] then tells it. The unfinished messages to it
	// expire, so their sender is told. The revocation is marked as automatic.
	End(peer string) error
	// Sign signs a payload with this identity's signing key. action is the ID of the feature's
	// profile (02#signing-actions).
	Sign(action string, payload []byte) (Signature, error)
	// Verify checks a signature under the signer's pin and the signature's log, whichever is newer,
	// and returns that log. It does not change the pin. Code: invalid_signature.
	Verify(signer, action string, payload []byte, s Signature) (kel []byte, err error)
}

// Signature is a delegated signature (01#operational-signatures).
type Signature struct {
	wire.Signature
	At  int64  // the signing time
	KEL []byte // the signer's key event log in JSON, or empty
}

// ContactChange is a decision about a contact; see Hooks.Changed.
type ContactChange int

// The values of a [ContactChange].
const (
	// Chosen means that the owner makes the peer a contact of their own: by an invitation, an
	// import, a request, an acceptance, a petname, or a pairing that is not for a room. The peer
	// may be admitted already, or not yet.
	Chosen ContactChange = iota
	Unblocked
	Revoked // by the owner or by [Contacts.End]
	Joining // the owner has used a link of the peer
	// StillJoining means that an admitted peer has repeated its request with a room's link that it has
	// already used. The owner has decided nothing new.
	StillJoining
)

// Pairing is a link, one used place of a link, or a join.
type Pairing struct {
	ID        string
	Link      string // the ID of the link whose place this is, or ""
	Joining   bool
	ForRoom   bool
	Room      string // the room's ID; for a join, the local name that the user chose, or ""
	Places    int    // of a room's link that are still unused
	State     string
	ExpiresAt int64
	Peer      string
	PeerName  string // untrusted
	OwnName   string // the display name that this identity gave
	// PendingPetname is the petname that the pairing will give, or "" once it has ended.
	PendingPetname string
	// WasContact says that the peer was admitted before this pairing.
	WasContact bool
	// GuardedNames has the names in the policy rules of the agent that asked to join a room.
	GuardedNames []string
}
