package core

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"

	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/internal/filepart"
	"github.com/ace-toolkit/ace/core/internal/transfer"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
)

// The defaults of Config.MaxFileBytes and Config.MaxFilesBytes.
const (
	defaultMaxFileBytes  = 1 << 30
	defaultMaxFilesBytes = 8 << 30
)

func (e *Endpoint) limitFiles(each, total int64) {
	e.node.LimitFiles(delivery.FileLimits{Each: cmp.Or(each, defaultMaxFileBytes), Total: cmp.Or(total, defaultMaxFilesBytes)})
}

// StagedFile is the encrypted copy of a file to send. Any number of messages can share it.
type StagedFile struct {
	// Info has the file's size and digest. Set its Name, and optionally its MediaType
	// and Caption, before calling Message.
	Info file.Info

	staged *store.Staged
}

// StageFile copies r into the store, encrypted. The source may change afterwards. Queue
// [StagedFile.Message] for each recipient and then close the result. [Endpoint.Keep]
// sends the content; without it, call [Endpoint.TransferFiles] while receiving.
//
// Codes: invalid_argument beyond [file.MaxSize], storage_failed, lock_busy. Errors of r
// are returned unchanged.
func (e *Endpoint) StageFile(ctx context.Context, name string, r io.Reader) (*StagedFile, error) {
	staged, err := e.store.Stage(ctx, r, file.MaxSize)
	if err != nil {
		return nil, err
	}
	return &StagedFile{Info: file.Info{Name: name, Size: staged.File.Size, SHA256: staged.SHA256}, staged: staged}, nil
}

// Message returns the message that sends the file to a peer. [Endpoint.Enqueue] fails
// with [delivery.ErrPeerLacksFiles] if the peer has not enabled the profile.
func (f *StagedFile) Message(to string) OutMessage {
	return OutMessage{To: to, Type: file.ID, Body: f.Info.Body(), File: f}
}

// Close deletes the copy, unless a queued message needs it.
func (f *StagedFile) Close() error { return f.staged.Close() }

// The states of an incoming [File] that is not a message yet, or never will be.
const (
	StateReceiving = "receiving"
	StateRefused   = "refused" // cancelled by either side, or refused; see File.Code
)

// The values of [File.WaitsFor].
const (
	WaitsForSender    = "sender"
	WaitsForRecipient = "recipient"
)

// File is a sent or received file.
type File struct {
	// Info comes from the sender. Only Size is set while no description has arrived.
	file.Info
	MessageID, Peer, PeerName string
	Outgoing                  bool
	// State is that of the file's message, or StateReceiving or StateRefused. An incoming file
	// has StateExpired after seven days without news from its sender, who may still retry it.
	State string
	Code  string // why it was rejected or refused, or ""
	// Done is the number of bytes that have been received, or that the recipient or the
	// sender's relay has confirmed.
	Done                 int64
	StartedAt, UpdatedAt int64 // UpdatedAt is the time of the last progress, or 0
	// Unsent means that content still has to leave, which needs a running endpoint.
	Unsent bool
	// Offered means that the recipient was given an upload to download. AtRelay means that
	// the sender's relay may still serve it, also after the transfer has ended.
	Offered, AtRelay bool
	// TooLargeFor is the relay whose proxy refuses the unsent parts as too large, or "".
	TooLargeFor string
	// Stored means that [Endpoint.OpenFile] can read it. The sender's copy is deleted
	// when the message has an outcome, or 30 days after it has expired. That of a delivered
	// post of at most 3 MiB is kept for 30 days.
	Stored bool
	// RoomID and Room are the ID and the local name of the room in which the file is a post,
	// or "". A received file has them once it is complete.
	RoomID, Room string
	PostID       string // the ID of that post, also while the file is unfinished
	// WaitsFor is the side that must run its endpoint for the transfer to continue, as far as
	// this side knows. It is "" unless the file is queued, relayed or receiving.
	WaitsFor string
}

// Files returns the files whose message ID or post ID starts with prefix, oldest first.
func (e *Endpoint) Files(ctx context.Context, prefix string) (list []File, err error) {
	err = e.store.View(ctx, func(tx *store.Tx) error {
		rows, err := tx.Files(prefix)
		list = make([]File, len(rows))
		for i := 0; err == nil && i < len(rows); i++ {
			list[i], err = e.describeFile(tx, rows[i])
		}
		return err
	})
	return list, err
}

func (e *Endpoint) describeFile(tx *store.Tx, row store.File) (f File, err error) {
	f = File{MessageID: row.MessageID, Peer: row.Peer, Outgoing: row.Outgoing, StartedAt: row.StartedAt, UpdatedAt: row.UpdatedAt}
	f.Done = row.Done()
	if f.PeerName, err = tx.NameFor(row.Peer, row.MessageID); err != nil {
		return f, err
	}
	if row.Outgoing {
		err = e.describeSent(tx, row, &f)
	} else {
		err = describeReceived(tx, row, &f, e.config.Clock())
	}
	f.Size = row.Size
	return f, err
}

func (e *Endpoint) describeSent(tx *store.Tx, row store.File, f *File) error {
	entry, err := findOutgoing(tx, row.MessageID)
	if err != nil {
		return err
	}
	out, err := outgoingOf(delivery.AsOf(entry, e.config.Clock()), "")
	if err != nil {
		return err
	}
	place, err := tx.PlaceOf(row.Peer, row.MessageID, entry.ThreadID, store.FromSelf)
	if err != nil {
		return err
	}
	f.RoomID, f.Room, f.PostID = place.RoomID, place.Room, place.PostID
	f.Info, _ = file.Decode(out.Body) // a damaged message has no description
	f.State, f.Code, f.Stored = out.State, cmp.Or(out.RemoteCode, out.Reason), row.Blob != ""
	if out.State == StateDelivered {
		f.Done = row.Size
	}
	if f.Offered = row.Way == transfer.ByUpload && row.Source != nil && entry.Attempts > 0; f.Offered {
		if f.AtRelay, err = tx.Uploads().Has(row.Source.UploadID); err != nil {
			return err
		}
	}
	if out.SettledAt != 0 {
		return nil
	}
	route, err := tx.FileRoute(row.Peer)
	if err != nil {
		return err
	}
	if row.State == store.FileOpen && row.Size >= route.LimitedBytes && (row.Way != transfer.ByUpload || entry.LastError != "") {
		f.TooLargeFor = route.LimitedRelay
	}
	var unconfirmed []store.Flight
	switch {
	case row.Way == transfer.ByUpload:
		err = e.describeUpload(tx, row, f)
	case row.State == store.FileOpen:
		unconfirmed, err = tx.FileFlights(row.MessageID)
		unconfirmed = slices.DeleteFunc(unconfirmed, func(f store.Flight) bool { return f.Posting })
		f.Unsent = len(row.Unsent(unconfirmed)) > 0
	}
	switch {
	case f.State == StateRelayed, f.State == StateQueued && f.Unsent && len(unconfirmed) > 0:
		f.WaitsFor = WaitsForRecipient
	case f.State == StateQueued:
		f.WaitsFor = WaitsForSender
	}
	return err
}

func (e *Endpoint) describeUpload(tx *store.Tx, row store.File, f *File) error {
	if f.Unsent = row.State == store.FileOpen; !f.Unsent {
		f.Done = row.Size
		return nil
	}
	uploads, err := tx.Uploads().Of(row.Blob, e.config.Clock())
	if len(uploads) > 0 {
		f.Done = max(f.Done, min(uploads[0].Done, row.Size))
	}
	return err
}

// arrivalState returns the State and WaitsFor of an unfinished incoming file. A sender reports
// no expiry, so a file counts as expired once the sender's last packet has.
func arrivalState(row store.File, now int64) (state, waitsFor string) {
	heardAt := row.UpdatedAt
	if s := row.Source; s != nil {
		if row.DueAt != 0 && !s.Gone && !transfer.KeepsFailing(s.Failures) {
			return StateReceiving, WaitsForRecipient
		}
		if heardAt = max(heardAt, s.SentAt); row.Way == transfer.ByUpload {
			heardAt = s.SentAt
		}
	}
	if now > heardAt+wire.OfflineWindowSeconds {
		return StateExpired, ""
	}
	return StateReceiving, WaitsForSender
}

func describeReceived(tx *store.Tx, row store.File, f *File, now int64) error {
	f.Info = infoOf(row)
	switch row.State {
	case store.FileOpen:
		f.State, f.WaitsFor = arrivalState(row, now)
	case store.FileComplete:
		withheld, err := tx.HasWithheld(row.Peer, row.MessageID)
		f.State, f.Stored = StateReceived, !withheld && !row.Missing
		if withheld {
			f.State = StateQuarantined
		}
		if row.Missing {
			f.Done = 0
		}
		if err != nil {
			return err
		}
		stored, err := tx.MessagesWithPrefix(row.MessageID, row.Peer, 1)
		if err != nil || len(stored) == 0 {
			return err
		}
		place, err := tx.PlaceOf(row.Peer, row.MessageID, stored[0].ThreadID, store.FromPeer)
		f.RoomID, f.Room, f.PostID = place.RoomID, place.Room, place.PostID
		return err
	default:
		f.State, f.Code = StateRefused, row.State
	}
	var err error
	f.PostID, err = tx.PostIDOf(row.Peer, row.MessageID)
	return err
}

func infoOf(row store.File) file.Info {
	body, _ := wire.Parse(row.Body, wire.MaxJSONDepth) // it was checked on arrival, or is absent
	info, _ := file.Decode(body)
	return info
}

// OpenFile returns the content of a received file in the inbox, or of an outgoing one
// whose copy is kept. Its digest was checked when it was stored, and reading authenticates
// every part.
//
// Codes: invalid_argument if there is no such file; storage_failed, which wraps
// [fs.ErrNotExist] if the content is missing, as after restoring a backup.
func (e *Endpoint) OpenFile(ctx context.Context, peer, messageID string) (io.ReadCloser, error) {
	var row store.File
	var f File
	err := e.store.View(ctx, func(tx *store.Tx) (err error) {
		if row, err = findFile(tx, peer, messageID); err == nil {
			f, err = e.describeFile(tx, row)
		}
		return cmp.Or(err, row.Damaged)
	})
	switch {
	case err != nil:
		return nil, err
	case !f.Stored && (f.State != StateReceived || !row.Missing): // a missing copy may have returned
		return nil, fault.New(fault.InvalidArgument, "the content of file %s is not available in the state %s", messageID, f.State)
	}
	r := &fileReader{size: row.Size}
	if row.Size == 0 {
		return r, nil
	}
	if r.blob, err = e.store.OpenBlob(row); errors.Is(err, fs.ErrNotExist) {
		return nil, fault.Wrapf(fault.StorageFailed, fs.ErrNotExist, "the content of file %s is missing from the store's folder", messageID)
	} else if err != nil {
		return nil, err
	}
	return r, nil
}

func findFile(tx *store.Tx, peer, messageID string) (store.File, error) {
	for _, find := range []func(peer, messageID string) (store.File, bool, error){tx.SentFile, tx.ReceivedFile} {
		if row, found, err := find(peer, messageID); err != nil || found {
			return row, err
		}
	}
	return store.File{}, fault.New(fault.InvalidArgument, "there is no file %.80q", messageID)
}

// fileReader decrypts a stored file part by part.
type fileReader struct {
	blob         *store.Blob // nil for an empty file
	size, next   int64       // next is the number of the next part
	buffer, rest []byte
}

func (r *fileReader) Read(p []byte) (n int, err error) {
	if len(r.rest) == 0 && r.next == filepart.Count(r.size) {
		return 0, io.EOF
	}
	if len(r.rest) == 0 {
		if r.buffer == nil {
			r.buffer = make([]byte, min(r.size, filepart.Size)+suite.GCMNonceBytes+suite.GCMTagBytes)
		}
		if r.rest, err = r.blob.Read(r.next, r.buffer); err != nil {
			return 0, err
		}
		r.next++
	}
	n = copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *fileReader) Close() error {
	if r.blob == nil {
		return nil
	}
	return r.blob.Close()
}

// CancelFile stops a transfer in either direction and deletes its content. It tries once
// to tell the other side and to release an upload, and [Endpoint.Keep] retries that. A
// transfer that has ended stays as it is. Code: invalid_argument if there is no such file.
func (e *Endpoint) CancelFile(ctx context.Context, peer, messageID string) error {
	var row store.File
	err := e.store.Update(ctx, func(tx *store.Tx) (err error) {
		if row, err = findFile(tx, peer, messageID); err == nil && !row.Outgoing {
			_, err = delivery.CancelIncomingFile(tx, peer, messageID)
		}
		return err
	})
	if err == nil && !row.Outgoing {
		delivery.Uploads(e.node, e.config.Clock).ReportCancelled(ctx, peer, messageID)
	}
	if err == nil && row.Outgoing {
		if _, err = e.Abandon(ctx, messageID); err == nil {
			_ = delivery.Uploads(e.node, e.config.Clock).Release(ctx)     // a failed release stays due
			_ = e.node.CancelFile(ctx, peer, messageID, e.config.Clock()) // a failed notice stays due
		}
	}
	sweepErr := e.store.SweepFiles(context.WithoutCancel(ctx))
	return cmp.Or(err, sweepErr)
}
