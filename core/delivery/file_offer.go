package delivery

import (
	"bytes"
	"context"
	"encoding/hex"
	"math"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/packet"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/proto/fileoffer"
)

// The message of an uploaded file travels as an offer, which has the message's ID and adds
// the place and the key. Both sides store only the message, so the key is never shown.

// contentToSend returns the content for a packet of an outbox entry.
func (n *Node) contentToSend(ctx context.Context, e store.OutboxEntry) (packet.Content, error) {
	c, err := StoredContent(e)
	if err != nil || e.Type != file.ID {
		return c, err
	}
	var f store.File
	err = n.store.View(ctx, func(tx *store.Tx) (err error) {
		f, _, err = tx.SentFile(e.Peer, e.MessageID)
		return err
	})
	if err != nil || !isOffered(f) {
		return c, err
	}
	info, err := file.Decode(c.Body)
	if err != nil {
		return c, err
	}
	offer, err := n.files.fileContent(fileoffer.ID, fileoffer.Offer{File: info, Relay: f.Source.Relay, UploadID: f.Source.UploadID, Key: f.Key}.Body())
	offer.ThreadID = c.ThreadID
	return offer, err
}

// decodeOffer decodes an offer, and replaces the packet's content with the file's message.
func (in *incoming) decodeOffer() (p filePacket, err error) {
	if p.offer, err = fileoffer.Decode(in.content.Body); err != nil {
		return p, err
	}
	p.Kind, p.fileID, p.Size, p.info = transfer.Offer, in.packet.MessageID, p.offer.File.Size, p.offer.File
	message := *in.content
	message.Type, message.Body = file.ID, p.info.Body()
	in.content = &message
	return p, nil
}

// queueDownload records an offer. The download runs outside the pipeline, so the packet is
// answered like any message that lacks its content.
func (in *incoming) queueDownload(tx *store.Tx, f store.File, p filePacket) error {
	switch {
	case f.Way == transfer.ByUpload:
	case f.Parts > 0: // the parts are confirmed, so the download adds only the others
		if f.Source == nil {
			f.Source = &transfer.Source{Key: p.offer.Key}
		}
	default:
		// The copy has its own name, because a download writes to it outside transactions.
		f.Way, f.Source, f.Stream = transfer.ByUpload, &transfer.Source{}, true
		f.Blob, f.Key = hex.EncodeToString(suite.RandomBytes(16)), p.offer.Key
	}
	if !bytes.Equal(offeredKey(f), p.offer.Key) {
		return reject(fault.New(fault.InvalidBody, "the offer has another key than the earlier one"))
	}
	s := f.Source
	s.Gone = false
	s.Relay, s.UploadID, s.SentAt, s.ThreadID, s.Offers = p.offer.Relay, p.offer.UploadID, in.packet.Timestamp, in.content.ThreadID, s.Offers+1
	err := in.announceFile(tx, f, p.info)
	if in.result.Transfer {
		defer in.n.announceDownload()
		if err := tx.Uploads().SetDownloadDue(f.Peer, f.MessageID, in.now); err != nil {
			return err
		}
	}
	return err
}

// offeredKey returns the key of the upload of an incoming file that has a source.
func offeredKey(f store.File) []byte {
	if f.Way == transfer.ByUpload {
		return f.Key
	}
	return f.Source.Key
}

// dropDownload returns an arriving file as it is when its sender has changed to parts.
func dropDownload(tx *store.Tx, f store.File) (store.File, error) {
	f.Way, f.Parts = transfer.ByParts, 0
	f.Blob, f.FileSecrets = partsBlob(f), store.FileSecrets{Key: suite.RandomBytes(32), Body: f.Body, CaptionBytes: f.CaptionBytes}
	return f, tx.Uploads().SetDownloadDue(f.Peer, f.MessageID, 0)
}

// isOfferAnswer reports whether a receipt answers the offer of entry e without ending the
// transfer. A peer that does not know offers rejects them as unsupported.
func isOfferAnswer(tx *store.Tx, e store.OutboxEntry, b *ReceiptBody) bool {
	switch code := fault.Code(b.Code); {
	case e.Type != file.ID:
		return false
	case code == fault.UnsupportedSchema:
		f, _, _ := tx.SentFile(e.Peer, e.MessageID) // the caller's next statement reports a broken store
		return f.Source != nil
	default:
		return code == fileoffer.Downloading || code == fileoffer.Gone || code == fileoffer.Failed
	}
}

// processOfferAnswer applies what the recipient reports about its download.
func (in *incoming) processOfferAnswer(tx *store.Tx, e store.OutboxEntry) error {
	in.result.Transfer = true
	defer in.n.AnnounceFileWork()
	f, _, err := tx.SentFile(e.Peer, e.MessageID)
	if err != nil || !isOffered(f) {
		return err
	}
	r, err := tx.FileRoute(e.Peer)
	if err != nil {
		return err
	}
	switch fault.Code(in.receipt.Code) {
	case fileoffer.Downloading:
		err = in.noteProgress(tx, f, func(f *store.File) { f.UpdatedAt = in.now })
	case fileoffer.Gone:
		if f.Source.Lost++; f.Source.Lost < transfer.MaxUploads {
			err = reopen(tx, f)
		} else {
			err = giveUpUploads(tx, f)
		}
	case fault.UnsupportedSchema: // no other upload would help
		if err = giveUpUploads(tx, f); err == nil {
			err = failOffers(tx, f)
		}
	default:
		err = failOffers(tx, f)
	}
	if err != nil {
		return err
	}
	return in.noteHeard(tx, r)
}

// failOffers changes to parts for a file that its recipient cannot download, and for the other
// files that wait for it at the same relay.
func failOffers(tx *store.Tx, failed store.File) error {
	files, err := tx.Uploads().PostedFiles(failed.Peer, transfer.ByUpload, math.MaxInt32)
	for _, f := range files {
		if err == nil && f.Source != nil && f.Source.Relay == failed.Source.Relay {
			err = setTransport(tx, transfer.ByParts, f)
		}
	}
	return err
}
