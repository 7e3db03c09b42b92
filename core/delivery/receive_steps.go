package delivery

import (
	"context"
	"errors"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/fault"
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

// refreshPin is step 3. It reports whether the pin cannot authenticate the packet: the
// pin is missing, it is still behind after a refresh, or the refresh failed
// permanently.
func (in *incoming) refreshPin(ctx context.Context) (behind bool, err error) {
	if in.sender.pin == nil {
		return true, nil
	}
	if !in.isBehind(in.sender.pin) {
		return false, nil
	}
	if in.tx != nil {
		return false, errNeedsNetwork
	}
	if err := in.claimRefresh(ctx); err != nil {
		return false, err
	}
	p, err := in.refreshed(ctx)
	switch {
	case isTransient(err):
		return false, in.awaitPin(err)
	case err != nil:
		// The pin may have moved although no descriptor was usable.
		return true, in.loadSender(ctx)
	}
	in.sender = p
	return in.isBehind(p.pin), nil
}

// refreshed looks up the sender and returns it with the new descriptor.
func (in *incoming) refreshed(ctx context.Context) (peer, error) {
	n, before, now := in.n, in.sender, in.now
	jobs, seq := in.jobs, in.packet.Signature.Seq
	var after peer
	_, err := jobs.call(ctx, "lookup "+before.id, func(ctx context.Context) (err error) {
		after, err = n.refreshedTo(ctx, before, seq, now)
		if err == nil && before.pin != nil && after.pin.LastHash() != before.pin.LastHash() {
			jobs.noteRepinned(before.id)
		}
		return err
	})
	if err != nil {
		return before, err
	}
	return after, nil
}

// isBehind reports whether the packet names a delegation newer than the pinned
// one.
func (in *incoming) isBehind(pin *kel.State) bool {
	d := pin.Delegated()
	return d == nil || in.packet.Signature.Seq > d.Seq
}

// claimRefresh allows one refresh per sender and PIN_REFRESH_INTERVAL_SECONDS.
func (in *incoming) claimRefresh(ctx context.Context) error {
	return in.n.store.Update(ctx, func(tx *store.Tx) error {
		at, ok, err := tx.PinRefreshed(in.packet.From)
		if err != nil {
			return err
		}
		if since := in.now - at; ok && since >= 0 && since < wire.PinRefreshIntervalSeconds {
			return in.awaitPin(fault.New(fault.FetchFailed, "the pin of %s was refreshed %d s ago", in.packet.From, since))
		}
		return tx.SetPinRefreshed(in.packet.From, in.now)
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
		if err != nil || !ok || !mayOpen(k, in.packet.From, in.now) {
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
		in.current = p.agent.PrekeyID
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

// authenticateContact authenticates a contact candidate (06#receive-pipeline). Its
// source must be a valid PublishedAgent that names the sender and agrees with the
// sender's pin, if any. The packet's signature must verify under the source's log.
func (in *incoming) authenticateContact(ctx context.Context) error {
	var setting string
	err := in.view(ctx, func(tx *store.Tx) (err error) {
		setting, err = in.strangerSetting(tx)
		return err
	})
	if err != nil {
		return err
	}
	sender := in.sender.state()
	if !admission.IsContactCandidate(sender, setting, in.content.Type, in.content.Body) {
		return drop(fault.New(fault.NotPermitted, "the sender has no pinned log that authenticates the packet"))
	}
	if in.contact, err = admission.DecodeContact(in.content.Body); err != nil {
		return drop(err)
	}
	if sender == admission.Stranger {
		if err := in.contact.CheckStrangerSource(); err != nil {
			return drop(err)
		}
	}
	if err := in.verifyContactSource(); err != nil {
		return err
	}
	if err := in.verifySignature(in.state); err != nil {
		return err
	}
	return in.verifyContactPermit()
}

// checkContact verifies the contact packet of a pinned sender
// (05#contact-requests).
func (in *incoming) checkContact() (err error) {
	if in.contact, err = admission.DecodeContact(in.content.Body); err != nil {
		return drop(err)
	}
	if err := in.verifyContactSource(); err != nil {
		return err
	}
	return in.verifyContactPermit()
}

func (in *incoming) verifyContactSource() (err error) {
	o := in.n.verify
	o.Pin = in.sender.pin
	if in.source, err = in.contact.VerifySource(in.packet.From, in.now, o); err != nil {
		return drop(err)
	}
	_, in.state, err = kel.Reconcile(in.sender.pin, in.source.State())
	if err != nil {
		return drop(err)
	}
	return nil
}

func (in *incoming) verifyContactPermit() (err error) {
	in.permit, err = in.contact.VerifyPermit(in.state, in.packet.From, in.n.id.ACEID(), in.now)
	if err != nil {
		return drop(err)
	}
	if !in.n.shares(in.contact.Profile, in.source.Profiles) {
		return drop(fault.New(fault.InvalidBody, "body.profile: %.80q is not shared with an equal digest", in.contact.Profile))
	}
	return nil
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
		Pin:       in.sender.pin.LastHash(),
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
