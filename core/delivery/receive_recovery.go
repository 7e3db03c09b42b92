package delivery

import (
	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/audit"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/store"
)

// recovery is the verified recovery data of a packet (05#admission-recovery).
type recovery struct {
	proof  *admission.Permit // issued by this identity to the sender
	permit *admission.Permit // the sender's reply permit
	source *descriptor.PublishedAgent
}

// recoveryProof is 05#admission-recovery step 2. If the sender is unpinned and the content
// carries a valid proof, it returns that proof. A stranger counts as unpinned even if it was
// looked up before. For any other packet, which is a contact candidate, it returns nil.
func (in *incoming) recoveryProof() *admission.Permit {
	unpinned := in.sender.State() == admission.Stranger || in.sender.Pin == nil
	if !unpinned || in.content.Admission == nil || in.content.Type == profile.ContactType {
		return nil
	}

	self := in.n.id.ACEID()
	proof, err := admission.VerifyPermit(in.content.Admission.Proof, in.n.id.State(), self, in.packet.From, in.now)
	if err != nil {
		return nil
	}
	return proof
}

// authenticateRecovery runs the checks of 05#admission-recovery step 3: the source, the
// packet's signature under that source, and then the reply permit. The valid proof
// justifies this work, so the log may be longer than a stranger's. After these checks,
// the dispositions for a pinned sender apply.
func (in *incoming) authenticateRecovery(proof *admission.Permit) error {
	from := in.packet.From
	source, err := in.n.peers.VerifySource(from, in.content.Admission.Source, in.sender.Pin, in.now)
	if err != nil {
		return drop(fault.Wrapf(fault.InvalidAuthorization, err, "content.admission.source"))
	}
	_, state, err := kel.Reconcile(in.sender.Pin, source.State())
	if err != nil {
		return drop(fault.Wrapf(fault.InvalidAuthorization, err, "content.admission.source"))
	}

	if err := in.verifySignature(state); err != nil { // step 4
		return err
	}
	permit, err := admission.VerifyPermit(in.content.Admission.Permit, state, from, in.n.id.ACEID(), in.now)
	if err != nil {
		return drop(fault.Wrapf(fault.InvalidAuthorization, err, "content.admission.permit"))
	}

	in.recovery = &recovery{proof: proof, permit: permit, source: source}
	in.state = state
	in.candidate = false
	return nil
}

// restore stores the result of 05#admission-recovery step 3. It pins the source, admits
// the sender, records the proof as the newest permit issued to it, and stores its
// permit. These changes commit with step 10 whatever the packet's outcome. If the
// sender was blocked meanwhile, the packet is dropped.
func (in *incoming) restore(tx *store.Tx) error {
	from := in.packet.From
	row, _, err := tx.Contact(from, in.now)
	if err != nil {
		return err
	}
	if row.State == string(admission.Blocked) {
		in.candidate = true
		return drop(fault.New(fault.NotPermitted, "sender is blocked"))
	}
	if err := in.refuseRevoked(tx); err != nil {
		return err
	}

	adopted, err := in.n.peers.Adopt(tx, from, in.recovery.source.Value(), in.now)
	if err != nil {
		return err
	}
	if adopted.Pin.LastHash() != in.state.LastHash() {
		return fault.New(fault.LockBusy,
			"the pinned log of %s changed, so the packet must be authenticated again", from)
	}
	in.sender.Pin = adopted.Pin

	// The sender presents the newest permit it holds. Any permit issued later did not
	// arrive, so the proof replaces it.
	if err := in.n.peers.SaveIssued(tx, from, in.recovery.proof); err != nil {
		return err
	}
	if err := in.n.peers.HoldPermit(tx, from, adopted.Pin, in.recovery.permit, in.now); err != nil {
		return err
	}
	if row.State == string(admission.Admitted) {
		return nil
	}

	// A new row has no profile. A pending row keeps its profile.
	admitted := store.Contact{Peer: from, State: string(admission.Admitted), Profile: row.Profile, Since: in.now}
	in.result.Contact = &admitted
	if err := note(tx, audit.ContactAdmitted, from, in.now); err != nil {
		return err
	}
	return tx.SetContact(admitted)
}
