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

// contentToSend returns the content for a packet of an outbox entry. That is the stored content,
// or an offer if the entry is the message of an uploaded file.
func (n *Node) contentToSend(ctx context.Context, e store.OutboxEntry) (packet.Content, error) {
	stored, err := StoredContent(e)
	if err != nil {
		return stored, err
	}
	if e.Type != file.ID {
		return stored, nil
	}

	var f store.File
	err = n.store.View(ctx, func(tx *store.Tx) (err error) {
		f, _, err = tx.SentFile(e.Peer, e.MessageID)
		return err
	})
	if err != nil {
		return stored, err
	}
	if !isOffered(f) {
		return stored, nil
	}

	info, err := file.Decode(stored.Body)
	if err != nil {
		return stored, err
	}
	offer := fileoffer.Offer{File: info, Relay: f.Source.Relay, UploadID: f.Source.UploadID, Key: f.Key}
	content, err := n.files.fileContent(fileoffer.ID, offer.Body())
	if err != nil {
		return content, err
	}
	content.ThreadID = stored.ThreadID
	return content, nil
}

// decodeOffer decodes an offer, and replaces the packet's content with the file's message.
func (in *incoming) decodeOffer() (filePacket, error) {
	offer, err := fileoffer.Decode(in.content.Body)
	if err != nil {
		return filePacket{}, err
	}

	message := *in.content
	message.Type = file.ID
	message.Body = offer.File.Body()
	in.content = &message

	return filePacket{
		Packet: transfer.Packet{Kind: transfer.Offer, Size: offer.File.Size},
		fileID: in.packet.MessageID,
		info:   offer.File,
		offer:  offer,
	}, nil
}

// queueDownload records an offer. The download runs outside the pipeline, so the packet is
// answered like any message that lacks its content.
func (in *incoming) queueDownload(tx *store.Tx, f store.File, p filePacket) error {
	switch {
	case f.Way == transfer.ByUpload: // an earlier offer has prepared the copy
	case f.Parts > 0: // the parts are confirmed, so the download adds only the others
		if f.Source == nil {
			f.Source = &transfer.Source{Key: p.offer.Key}
		}
	default:
		f.Way = transfer.ByUpload
		f.Source = &transfer.Source{}
		f.Stream = true
		f.Key = p.offer.Key
		// The copy has its own name, because a download writes to it outside transactions.
		f.Blob = hex.EncodeToString(suite.RandomBytes(16))
	}
	if !bytes.Equal(offeredKey(f), p.offer.Key) {
		return reject(fault.New(fault.InvalidBody, "the offer has another key than the earlier one"))
	}

	f.Source.Relay = p.offer.Relay
	f.Source.UploadID = p.offer.UploadID
	f.Source.SentAt = in.packet.Timestamp
	f.Source.ThreadID = in.content.ThreadID
	f.Source.Gone = false
	f.Source.Offers++

	verdict := in.announceFile(tx, f, p.info)
	announced := in.result.Transfer
	if !announced {
		return verdict
	}

	defer in.n.announceDownload()
	if err := tx.Uploads().SetDownloadDue(f.Peer, f.MessageID, in.now); err != nil {
		return err
	}
	return verdict
}

// offeredKey returns the key of the upload of an incoming file that has a source.
func offeredKey(f store.File) []byte {
	if f.Way == transfer.ByUpload {
		return f.Key
	}
	return f.Source.Key
}

// dropDownload cancels the download of a file whose sender has changed to parts. It returns the
// file with a new, empty copy. The caller saves it.
func dropDownload(tx *store.Tx, f store.File) (store.File, error) {
	f.Way = transfer.ByParts
	f.Parts = 0
	f.Blob = partsBlob(f)
	f.FileSecrets = store.FileSecrets{Key: suite.RandomBytes(32), Body: f.Body, CaptionBytes: f.CaptionBytes}
	return f, tx.Uploads().SetDownloadDue(f.Peer, f.MessageID, 0)
}

// isOfferAnswer reports whether a receipt answers the offer of entry e without ending the
// transfer. A peer that does not know offers rejects them as unsupported.
func isOfferAnswer(tx *store.Tx, e store.OutboxEntry, b *ReceiptBody) bool {
	if e.Type != file.ID {
		return false
	}

	switch fault.Code(b.Code) {
	case fileoffer.Downloading, fileoffer.Gone, fileoffer.Failed:
		return true
	case fault.UnsupportedSchema:
		f, _, _ := tx.SentFile(e.Peer, e.MessageID) // the caller's next statement reports a broken store
		return f.Source != nil
	default:
		return false
	}
}

// processOfferAnswer applies what the recipient reports about its download.
func (in *incoming) processOfferAnswer(tx *store.Tx, e store.OutboxEntry) error {
	in.result.Transfer = true
	defer in.n.AnnounceFileWork()

	f, _, err := tx.SentFile(e.Peer, e.MessageID)
	if err != nil {
		return err
	}
	if !isOffered(f) {
		return nil
	}

	route, err := tx.FileRoute(e.Peer)
	if err != nil {
		return err
	}
	if err := in.applyOfferAnswer(tx, f); err != nil {
		return err
	}
	return in.noteHeard(tx, route)
}

// applyOfferAnswer records progress, repeats a lost upload or changes to parts, depending on the
// receipt's code.
func (in *incoming) applyOfferAnswer(tx *store.Tx, f store.File) error {
	switch fault.Code(in.receipt.Code) {
	case fileoffer.Downloading:
		return in.noteProgress(tx, f, func(f *store.File) { f.UpdatedAt = in.now })

	case fileoffer.Gone:
		f.Source.Lost++
		if f.Source.Lost >= transfer.MaxUploads {
			return giveUpUploads(tx, f)
		}
		return reopen(tx, f)

	case fault.UnsupportedSchema: // no other upload would help
		if err := giveUpUploads(tx, f); err != nil {
			return err
		}
		return failOffers(tx, f)

	default:
		return failOffers(tx, f)
	}
}

// failOffers changes to parts for a file that its recipient cannot download, and for the other
// files that wait for it at the same relay.
func failOffers(tx *store.Tx, failed store.File) error {
	files, err := tx.Uploads().PostedFiles(failed.Peer, transfer.ByUpload, math.MaxInt32)
	if err != nil {
		return err
	}

	for _, f := range files {
		atSameRelay := f.Source != nil && f.Source.Relay == failed.Source.Relay
		if !atSameRelay {
			continue
		}
		if err := setTransport(tx, transfer.ByParts, f); err != nil {
			return err
		}
	}
	return nil
}
