package delivery

import (
	"context"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/peers"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/prekey"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// decode is step 1. It sets in.packet, and drops a packet that is for another identity.
func (in *incoming) decode(raw wire.Value) error {
	in.packet = in.ahead.packet
	if in.packet == nil {
		decoded, err := packet.DecodeValue(raw)
		if err != nil {
			return drop(err)
		}
		in.packet = decoded
	}

	if in.packet.To != in.n.id.ACEID() {
		return drop(fault.New(fault.WrongRecipient, "packet.to: not this identity"))
	}
	return nil
}

// loadSender sets in.sender from the store.
func (in *incoming) loadSender(ctx context.Context) error {
	return in.view(ctx, func(tx *store.Tx) (err error) {
		in.sender, err = in.loadPeer(tx)
		return err
	})
}

// verifySignature is step 4.
func (in *incoming) verifySignature(state *kel.State) error {
	if in.ahead.verified(state, in.now) {
		return nil
	}
	if err := in.packet.VerifySignature(state, in.now); err != nil {
		return drop(err)
	}
	return nil
}

// checkWindow is step 5.
func (in *incoming) checkWindow() error {
	if err := in.packet.CheckWindow(in.now); err != nil {
		return drop(err)
	}
	return nil
}

// open is step 6. It sets in.plaintext, and refuses a packet whose prekey is not held for its sender.
func (in *incoming) open(ctx context.Context) error {
	return in.view(ctx, func(tx *store.Tx) error {
		key, found, err := tx.Prekey(in.packet.Prekey)
		if err != nil {
			return err
		}
		if !found || !peers.MayOpen(key, in.packet.From, in.now) {
			return in.refuse(fault.New(fault.UnknownPrekey, "packet.encryption.prekey: no such key is held"))
		}

		in.peerKey = key.Peer != ""
		if in.ahead.plaintext != nil {
			in.plaintext = in.ahead.plaintext
			return nil
		}
		return tx.UsePrekey(key.ID, in.decrypt)
	})
}

func (in *incoming) decrypt(key *suite.DecapsulationKey) (err error) {
	in.plaintext, err = in.packet.Open(key)
	if err != nil {
		return drop(err)
	}
	return nil
}

// readContent is step 7. It sets in.content, and refuses a type that is not installed.
func (in *incoming) readContent() (err error) {
	in.content, err = packet.ParseContent(in.plaintext) // invalid content may still yield its prekey
	if err != nil {
		return in.refuse(err)
	}
	if err := in.unwrap(); err != nil {
		return in.refuse(err)
	}

	if _, installed := in.n.profiles.Installed(in.content.Type, in.content.SchemaDigest); !installed {
		return in.refuse(fault.New(fault.UnsupportedSchema,
			"content.type: %.80q with this schema is not installed", in.content.Type))
	}
	return nil
}

// matchBody is step 8.
func (in *incoming) matchBody() error {
	message, _ := in.n.profiles.Installed(in.content.Type, in.content.SchemaDigest)
	if err := message.Schema.Match(in.content.Body); err != nil {
		return in.refuse(fault.Wrapf(fault.InvalidBody, err, "content.body"))
	}
	return nil
}

// refuse returns the disposition for a failure in steps 6 to 8 of 06#receive-pipeline.
// That is reject, except that candidates and core profile packets get no receipts and
// are dropped.
func (in *incoming) refuse(err error) error {
	if in.candidate || isCore(in.contentType()) {
		return drop(err)
	}
	return reject(err)
}

// contentType returns the type that the content claims, even if step 7 refused the
// content, or "".
func (in *incoming) contentType() string {
	if in.content != nil && in.content.Type != "" {
		return in.content.Type
	}

	content, err := wire.Parse(in.plaintext, wire.MaxJSONDepth)
	if err != nil {
		return ""
	}
	member, _ := content.Get("type")
	claimed, _ := member.AsString()
	return claimed
}

// checkCore runs the core rules of step 10 that need the sender's log or the
// network, for a receipt or contact packet. For a file it does what would take too long
// in a transaction.
func (in *incoming) checkCore(ctx context.Context) error {
	switch in.content.Type {
	case profile.ReceiptType:
		return in.checkReceipt(ctx)
	case profile.ContactType:
		return in.checkContact()
	case file.ID:
		return in.finishDigest(ctx)
	}
	return nil
}

// checkReceipt verifies a receipt (06#receipts). If applying it requires the sender's
// current descriptor, checkReceipt fetches that before the transaction of step 10.
func (in *incoming) checkReceipt(ctx context.Context) (err error) {
	in.receipt, in.permit, err = VerifyReceipt(in.content.Body, in.packet.From, in.n.id.ACEID(), in.state, in.now)
	if err != nil {
		return drop(err)
	}

	needsLookup, err := in.receiptAsksForDescriptor(ctx)
	if err != nil || !needsLookup {
		return err
	}
	if in.tx != nil {
		return errNeedsNetwork
	}

	// If the lookup fails, the receipt is applied without the sender's current prekey.
	if sender, err := in.lookUpSender(ctx); err == nil {
		in.current = sender.Agent.PrekeyID
	}
	return ctx.Err()
}

// receiptAsksForDescriptor reports whether the receipt is new, and its effect depends on the
// prekey that its sender publishes now.
func (in *incoming) receiptAsksForDescriptor(ctx context.Context) (asks bool, err error) {
	err = in.view(ctx, func(tx *store.Tx) error {
		verdict, err := in.cache.seen.judge(in.seen())
		if err != nil {
			return err
		}
		if verdict != VerdictNew {
			return nil
		}

		entry, applied, err := in.receiptTarget(tx)
		if err != nil {
			return err
		}
		if entry.MessageID == "" || applied {
			return nil
		}

		expire(&entry, in.now)
		asks = asksForDescriptor(entry, in.receipt)
		return nil
	})
	return asks, err
}

// seen returns the packet's entry for the seen store.
func (in *incoming) seen() store.Seen {
	return store.Seen{Timestamp: in.packet.Timestamp, Peer: in.packet.From, MessageID: in.packet.MessageID}
}

// applyPrekeys applies the issuer and holder rules of 04#peer-prekeys to a decrypted
// packet, even if step 7 or a later step fails.
func (in *incoming) applyPrekeys(tx *store.Tx) error {
	if err := in.deleteExpiredSeeds(tx); err != nil {
		return err
	}
	if in.peerKey {
		if err := in.applyIssuer(tx); err != nil {
			return err
		}
	}
	if in.candidate || in.content == nil {
		return nil // the sender is not pinned, or the packet has no well-formed prekey
	}
	return in.recordHeld(tx, prekey.Carried{
		PublicKey: in.content.Prekey,
		Timestamp: in.packet.Timestamp,
		Pin:       in.sender.Pin.LastHash(),
		Contact:   in.contentType() == profile.ContactType,
	})
}

// commit runs the prekey rules and steps 9 and 10 in one transaction. disposition is nil if
// the packet has passed the earlier steps. The prekey rules apply even if the packet has
// failed those steps or fails here. Only a local failure rolls the transaction back.
func (in *incoming) commit(ctx context.Context, disposition error) error {
	if isLocalFailure(disposition) {
		return disposition
	}

	err := in.update(ctx, func(tx *store.Tx) error {
		if in.recovery != nil {
			err := in.restore(tx)
			if isLocalFailure(err) {
				return err
			}
			if err != nil {
				disposition = err // overrides the result of step 8; the sender is not recorded
			}
		}

		if err := in.applyPrekeys(tx); err != nil {
			return err
		}
		if disposition != nil {
			return nil
		}

		disposition = in.deliver(tx)
		if isLocalFailure(disposition) {
			return disposition
		}
		return nil
	})
	if err != nil {
		in.result = Result{} // nothing was committed
		return err
	}
	return disposition
}
