package kel

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/base/bufpool"
)

// Signing actions of 02#signing-actions. A profile's own action is its ID.
const (
	ActionKEL             = "kel"
	ActionPacket          = "packet"
	ActionAgentDescriptor = "agent-descriptor"
	ActionDeliveryPermit  = "delivery-permit"
	ActionCardRecord      = "card-record"
	ActionRegisterRequest = "register-request"
	ActionListen          = "listen"
	ActionInbox           = "inbox"
	ActionInboxAck        = "inbox-ack"
	ActionBlock           = "block"
	ActionUnregister      = "unregister"
	ActionWake            = "wake"
)

// domain is the first field of every signed message.
const domain = "ace.v1"

// Message returns M, the message that every signature signs (02#signatures).
// The timestamp is in Unix seconds. seqOrEmpty is empty for an event of a log
// and the decimal seq of the delegation for every other signature.
func Message(aceID string, timestamp int64, seqOrEmpty string, payload []byte) []byte {
	return appendMessage(nil, aceID, timestamp, seqOrEmpty, payload)
}

// messages holds buffers for the signed message, which for a packet may be a mebibyte.
var messages bufpool.Pool

// messageOverhead is an upper bound for the size of a signed message without its payload.
const messageOverhead = 256

func appendMessage(m []byte, aceID string, timestamp int64, seqOrEmpty string, payload []byte) []byte {
	ts := wire.Decimal(timestamp)
	m = slices.Grow(m, 5*4+len(domain)+len(aceID)+len(ts)+len(seqOrEmpty)+len(payload))
	m = wire.AppendField(m, domain)
	m = wire.AppendField(m, aceID)
	m = wire.AppendField(m, ts)
	m = wire.AppendField(m, seqOrEmpty)
	return wire.AppendField(m, payload)
}

// VerifySignature checks a delegated signature over payload under this state,
// which is pinned or freshly verified and reconciled with the pin. timestamp
// is the object's signed time, now the clock, both in Unix seconds
// (01#operational-signatures).
//
// Codes: stale_peer_binding, code for a signature that does not verify, and
// invalid_argument for a broken clock.
func (s *State) VerifySignature(action string, sig wire.Signature, timestamp, now int64, payload []byte, code fault.Code) error {
	if err := wire.CheckTime(now); err != nil {
		return fault.Wrap(fault.InvalidArgument, err)
	}
	if err := s.CheckSignature(action, sig, timestamp, payload, code); err != nil {
		return err
	}
	return s.CheckUsable(now)
}

// CheckSignature runs steps 1 to 4 of 01#operational-signatures, the part of
// [State.VerifySignature] that does not depend on the clock. A caller that
// caches the result must still call [State.CheckUsable] on every use.
//
// The result is the same for every state with the same [State.LastHash]. Codes:
// stale_peer_binding, code.
func (s *State) CheckSignature(action string, sig wire.Signature, timestamp int64, payload []byte, code fault.Code) error {
	// Step 1: parsing a wire.Signature has checked the scheme. Step 2: the seq is
	// that of the current delegation.
	d := s.delegated
	if d == nil {
		return fault.New(fault.StalePeerBinding, "signer has no signing delegation")
	}
	if sig.Seq != d.Seq {
		return fault.New(fault.StalePeerBinding, "the signature is by the signing key of key change %d, but the current key is that of key change %d", sig.Seq, d.Seq)
	}
	// Step 3: signed while live.
	if timestamp < d.TS || d.NotAfter != 0 && timestamp >= d.NotAfter {
		return fault.New(fault.StalePeerBinding, "signed at %d, outside the life of the signing key of key change %d", timestamp, d.Seq)
	}
	// Step 4: the signature itself.
	m := messages.Get(messageOverhead + len(payload))
	defer messages.Put(m)
	*m = appendMessage(*m, s.aceID, timestamp, wire.Decimal(d.Seq), payload)
	if !s.key().Verify(*m, sig.Value, action) {
		return fault.New(code, "%.80q signature does not verify", action)
	}
	return nil
}

// CheckUsable is step 5 of 01#operational-signatures: the identity is usable at
// now, in Unix seconds. Codes: stale_peer_binding, and invalid_argument for a
// broken clock.
func (s *State) CheckUsable(now int64) error {
	if err := wire.CheckTime(now); err != nil {
		return fault.Wrap(fault.InvalidArgument, err)
	}
	if !s.Usable(now) {
		return fault.New(fault.StalePeerBinding, "signer is not usable at %d", now)
	}
	return nil
}

// Signer holds the delegated signing key.
type Signer interface {
	// PublicKey returns the 1952 bytes of the public key.
	PublicKey() []byte
	// Sign signs message with the ML-DSA context string. It must not keep message.
	Sign(message []byte, context string) ([]byte, error)
}

// Identity is a local identity: its own verified log and the signer of its
// current delegation. It is as safe for concurrent use as its signer.
type Identity struct {
	state  *State
	signer Signer
}

// NewIdentity pairs a log with a signer. Each Sign checks that they match.
func NewIdentity(state *State, signer Signer) *Identity {
	return &Identity{state: state, signer: signer}
}

// ACEID returns the name of the identity.
func (i *Identity) ACEID() string { return i.state.aceID }

// State returns the identity's own log.
func (i *Identity) State() *State { return i.state }

// SigningTime returns t = max(now, ts of the last event), the timestamp of
// what is signed at now (01#operational-signatures).
func (i *Identity) SigningTime(now int64) int64 { return max(now, i.state.LastTS()) }

// ErrDelegationEnded is wrapped, with code identity_unavailable, when signing is
// attempted after the delegation has expired.
var ErrDelegationEnded = errors.New("signing delegation ended")

// CheckSigning checks that the identity can sign at t, which comes from
// [Identity.SigningTime] (01#operational-signatures). It does not call the
// signer. Codes: identity_unavailable, wrapping [ErrDelegationEnded] if the
// delegation has expired; invalid_argument for a broken clock.
func (i *Identity) CheckSigning(t int64) error {
	if err := wire.CheckTime(t); err != nil {
		return fault.Wrap(fault.InvalidArgument, err)
	}
	d := i.state.delegated
	switch {
	case d == nil:
		return fault.New(fault.IdentityUnavailable, "identity has no signing delegation")
	case t < i.state.LastTS():
		return fault.New(fault.IdentityUnavailable, "signing time %d is before the last event of the identity", t)
	case !i.state.Usable(t):
		return fault.Wrap(fault.IdentityUnavailable, fmt.Errorf("%w at %d", ErrDelegationEnded, d.NotAfter))
	}
	return nil
}

// Sign makes the signer's checks of 01#operational-signatures at t, and signs
// action over payload. t comes from [Identity.SigningTime], or is later if
// 04#verification requires it.
//
// Codes: identity_unavailable if the identity cannot sign at t, or the signer
// fails or has a different key; invalid_argument for a broken clock.
func (i *Identity) Sign(action string, t int64, payload []byte) (wire.Signature, error) {
	if err := i.CheckSigning(t); err != nil {
		return wire.Signature{}, err
	}
	d := i.state.delegated
	if !bytes.Equal(i.signer.PublicKey(), d.Key) {
		return wire.Signature{}, fault.New(fault.IdentityUnavailable, "the signing key is not that of key change %d", d.Seq)
	}
	m := messages.Get(messageOverhead + len(payload))
	defer messages.Put(m)
	*m = appendMessage(*m, i.state.aceID, t, wire.Decimal(d.Seq), payload)
	value, err := i.signer.Sign(*m, action)
	if err != nil {
		return wire.Signature{}, fault.Wrapf(fault.IdentityUnavailable, err, "signer")
	}
	if len(value) != wire.SignatureBytes {
		return wire.Signature{}, fault.New(fault.IdentityUnavailable, "signer returned %d bytes, not %d", len(value), wire.SignatureBytes)
	}
	return wire.Signature{Seq: d.Seq, Value: value}, nil
}
