package delivery

import (
	"context"
	"errors"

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

// decode is step 1.
func (in *incoming) decode(raw wire.Value) (err error) {
	p := in.ahead.packet
	if p == nil {
		if p, err = packet.DecodeValue(raw); err != nil {
			return drop(err)
		}
	}
	in.packet = p
	if p.To != in.n.id.ACEID() {
		return drop(fault.New(fault.WrongRecipient, "packet.to: not this identity"))
	}
	return nil
}

func (in *incoming) loadSender(ctx context.Context) (err error) {
	return in.view(ctx, func(tx *store.Tx) error {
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

// open is step 6.
func (in *incoming) open(ctx context.Context) error {
	var found bool
	err := in.view(ctx, func(tx *store.Tx) error {
		k, ok, err := tx.Prekey(in.packet.Prekey)
		if err != nil || !ok || !peers.MayOpen(k, in.packet.From, in.now) {
			return err
		}
		found, in.peerKey = true, k.Peer != ""
		if in.plaintext = in.ahead.plaintext; in.plaintext != nil {
			return nil
		}
		return tx.UsePrekey(k.ID, in.decrypt)
	})
	if err == nil && !found {
		err = in.refuse(fault.New(fault.UnknownPrekey, "packet.encryption.prekey: no such key is held"))
	}
	return err
}

func (in *incoming) decrypt(key *suite.DecapsulationKey) (err error) {
	if in.plaintext, err = in.packet.Open(key); err != nil {
		return drop(err)
	}
	return nil
}

// readContent is step 7.
func (in *incoming) readContent() error {
	content, err := packet.ParseContent(in.plaintext)
	in.content = content
	if err != nil {
		return in.refuse(err)
	}
	if _, ok := in.n.profiles.Installed(content.Type, content.SchemaDigest); !ok {
		return in.refuse(fault.New(fault.UnsupportedSchema, "content.type: %.80q with this schema is not installed", content.Type))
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
	v, err := wire.Parse(in.plaintext, wire.MaxJSONDepth)
	if err != nil {
		return ""
	}
	stated, _ := v.Get("type")
	text, _ := stated.AsString()
	return text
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
	asks, err := in.receiptAsksForDescriptor(ctx)
	if err != nil || !asks {
		return err
	}
	if in.tx != nil {
		return errNeedsNetwork
	}
	if p, err := in.refreshed(ctx); err == nil {
		in.current = p.Agent.PrekeyID
	}
	return ctx.Err()
}

func (in *incoming) receiptAsksForDescriptor(ctx context.Context) (asks bool, err error) {
	err = in.view(ctx, func(tx *store.Tx) error {
		verdict, err := in.cache.seen.judge(in.seen())
		if err != nil || verdict != VerdictNew {
			return err
		}
		e, applied, err := in.receiptTarget(tx)
		if err != nil || e.MessageID == "" || applied {
			return err
		}
		expire(&e, in.now)
		asks = asksForDescriptor(e, in.receipt)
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
	if err := in.deleteEndedSeeds(tx); err != nil {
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

// commit runs the prekey rules and steps 9 and 10 in one transaction. judged is the
// result of the earlier steps. The prekey rules apply even if the packet has failed
// those steps or fails here.
func (in *incoming) commit(ctx context.Context, judged error) error {
	var s *stop
	if judged != nil && !errors.As(judged, &s) {
		return judged
	}
	err := in.update(ctx, func(tx *store.Tx) error {
		if in.recovery != nil {
			if err := in.restore(tx); errors.As(err, &s) {
				judged = err // overrides the result of step 8; the sender is not recorded
			} else if err != nil {
				return err
			}
		}
		if err := in.applyPrekeys(tx); err != nil {
			return err
		}
		if judged != nil {
			return nil
		}
		judged = in.deliver(tx)
		if judged != nil && !errors.As(judged, &s) {
			return judged
		}
		return nil
	})
	if err != nil {
		in.result = Result{} // nothing was committed
		return err
	}
	return judged
}
