package files

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"mime"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/secretscan"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Name returns the name under which a file is sent. Each run of bytes that is not UTF-8,
// as in a name from an old archive, becomes an underscore.
func Name(local string) string { return strings.ToValidUTF8(local, "_") }

// CheckInfo checks the name and caption of a file to send.
func CheckInfo(name, caption string) error {
	switch {
	case !utf8.ValidString(name) || name == "" || utf8.RuneCountInString(name) > file.MaxName || strings.Contains(name, "/"):
		return apperr.SetHint(apperr.Usagef("a file's name must be UTF-8 text of 1 to %d characters, without a slash", file.MaxName), "choose another name with --name")
	case !utf8.ValidString(caption) || utf8.RuneCountInString(caption) > file.MaxCaption:
		return apperr.Usagef("a caption must be UTF-8 text of at most %d characters", file.MaxCaption)
	}
	return nil
}

// OpenToSend opens a file or pipe whose content is to be sent.
func OpenToSend(ctx context.Context, path string) (*os.File, error) {
	f, err := userinput.Interruptible(ctx, func() (*os.File, error) { return os.Open(path) })
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, apperr.Usagef("cannot read %s: %v", path, failed.Err)
	}
	if err != nil {
		return nil, err
	}
	switch info, _ := f.Stat(); {
	case info == nil:
	case info.IsDir():
		err = apperr.SetHint(apperr.Usagef("%s is a folder", path), "send it as a tar archive: ace send PEER --file FOLDER")
	case info.Size() > file.MaxSize:
		err = apperr.SetHint(apperr.Usagef("%s is larger than %d GiB", path, file.MaxSize>>30), "compress or split it")
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Stage copies the content of a file to send into the store. The caller puts the
// result into [SendRequest.File] for each recipient, and then closes it. Content with
// a secret needs the owner's confirmation; see [app.WithSecretPrompt].
func (s *Service) Stage(ctx context.Context, name, caption string, content io.Reader) (*core.StagedFile, error) {
	if err := CheckInfo(name, caption); err != nil {
		return nil, err
	}
	passphrases, forget := passphraseFiles(s.app)
	defer forget()
	scanner := secretscan.New(passphrases...)
	staged, err := s.Endpoint().StageFile(ctx, name, io.TeeReader(content, scanner))
	found := scanner.Finish()
	switch {
	case errors.Is(err, store.ErrDiskFull):
		return nil, apperr.SetHint(err, "nothing was queued; ace keeps an encrypted copy in %s until the file is delivered, so free some space there", s.app.DataDir())
	case err != nil && fault.CodeOf(err) == "" && ctx.Err() == nil:
		return nil, apperr.Usagef("cannot read %s: %v", name, err)
	case err != nil:
		return nil, app.AsUsage(err)
	}
	if err := s.ReleaseSecrets(ctx, "the file "+name, staged.Info.SHA256, found); err != nil {
		_ = staged.Close() // a later sweep removes a copy that is left
		return nil, err
	}
	staged.Info.Caption = caption
	staged.Info.MediaType, _, _ = strings.Cut(mime.TypeByExtension(filepath.Ext(name)), ";")
	return staged, nil
}

// HasUnsentParts reports whether an outgoing message is a file that needs a running
// endpoint to continue.
func (s *Service) HasUnsentParts(ctx context.Context, out core.Outgoing) bool {
	if out.Type != file.ID {
		return false
	}
	return slices.ContainsFunc(room.Messages(out), func(c core.Outgoing) bool {
		list, _ := s.List(ctx, c.MessageID) // the caller's next read reports a broken store
		return len(list) > 0 && list[0].Unsent
	})
}

// RefusalHint returns the next step after a peer has rejected a file, or "".
func RefusalHint(code string) string {
	return map[fault.Code]string{
		file.TooLarge:       "send a smaller file, or ask the peer to raise its limit: ace config set files.max_size SIZE",
		file.NoSpace:        "ask the peer to delete files, free disk space or raise files.max_total; then send it again",
		file.Cancelled:      "the peer cancelled the transfer, or it made no progress for 90 days",
		file.DigestMismatch: "the content did not have its digest; send the file again",
		file.PartsLost:      "the peer has lost parts that it had confirmed; send the file again",
	}[fault.Code(code)]
}

// RefusedFileHint returns how the owner makes room after refusing a file with code, or "".
func RefusedFileHint(code string) string {
	return map[fault.Code]string{
		file.TooLarge: "to accept larger files: ace config set files.max_size SIZE",
		file.NoSpace:  "to make room, delete files (see ace file list), free disk space or raise files.max_total",
	}[fault.Code(code)]
}

// UnfinishedHint returns the next step when a wait for a file has ended early.
func (s *Service) UnfinishedHint(ctx context.Context, id string) string {
	list, _ := s.List(context.WithoutCancel(ctx), id)
	switch {
	case len(list) > 0 && list[0].TooLargeFor != "":
		return termtext.Line("the file stays queued, because at " + list[0].TooLargeFor + " " + delivery.ErrBodyLimit.Error())
	case len(list) > 0 && list[0].State == core.StateRelayed && !list[0].Unsent:
		return "a relay has the file, but the peer has not confirmed it yet; to keep waiting: ace wait receipt " + id
	}
	return "the file stays queued; ace listen continues the transfer, and so does: ace wait receipt " + id
}

// List returns the sent and received files whose ID starts with prefix, oldest first.
func (s *Service) List(ctx context.Context, prefix string) ([]core.File, error) {
	return s.Endpoint().Files(ctx, prefix)
}

// Find returns the file with a typed message ID, or with a unique start of one. The ID of
// any copy of a post stands for the whole post.
func (s *Service) Find(ctx context.Context, typed string) (core.File, error) {
	const hint = "ace file list shows the files and their IDs"
	prefix := userinput.MessageID(typed)
	list, err := s.List(ctx, prefix)
	switch {
	case err != nil:
		return core.File{}, err
	case len(list) == 0 || prefix == "":
		return core.File{}, apperr.SetHint(apperr.Usagef("no file has the ID %.80q", typed), hint)
	case len(list) > 1:
		return core.File{}, apperr.SetHint(apperr.Usagef("%d files have an ID that starts with %.80q", len(list), typed), "give more of the ID, or delete the messages that you do not want; "+hint)
	}
	f, _, err := s.whole(ctx, list[0])
	return f, err
}

// Copy writes a file's content to w. The content is verified only if it returns nil.
func (s *Service) Copy(ctx context.Context, f core.File, w io.Writer) error {
	content, err := s.open(ctx, f)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.CopyBuffer(struct{ io.Writer }{w}, cancellable{ctx, content}, make([]byte, 1<<20))
	return err
}

// CheckContent fails like [Service.Copy] if a file's content is not available.
func (s *Service) CheckContent(ctx context.Context, f core.File) error {
	content, err := s.open(ctx, f)
	if err != nil {
		return err
	}
	return content.Close()
}

func (s *Service) open(ctx context.Context, f core.File) (io.ReadCloser, error) {
	f, err := s.storedCopy(ctx, f)
	if err != nil {
		return nil, err
	}
	content, err := s.Endpoint().OpenFile(ctx, f.Peer, f.MessageID)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, apperr.SetHint(err, "backups do not include the content of files; copy it from your old machine, or ask the peer to send it again")
	case errors.Is(err, fault.InvalidArgument):
		return nil, apperr.SetHint(app.AsUsage(err), "%s", unavailableHint(f))
	}
	return content, err
}

func unavailableHint(f core.File) string {
	switch {
	case f.Outgoing:
		return "ace deletes its copy of a file when the transfer ends; use the original"
	case f.WaitsFor == core.WaitsForSender:
		return "the rest arrives after its sender has run ace; then run ace pull or ace listen"
	case f.State == core.StateExpired:
		return "it expired before all of it arrived; ask the peer to run ace outbox retry, or to send it again"
	case f.State == core.StateReceiving:
		return "it is still arriving; ace pull or ace listen receives the rest"
	case f.State == core.StateQuarantined:
		return "your policy withheld it; see ace quarantine list"
	}
	return "the transfer ended early; ask the peer to send it again"
}

// cancellable stops reading when its context is done.
type cancellable struct {
	ctx context.Context
	r   io.Reader
}

func (c cancellable) Read(p []byte) (int, error) {
	if c.ctx.Err() != nil {
		return 0, context.Cause(c.ctx)
	}
	return c.r.Read(p)
}

// SavePath returns where to save a file. target is a path, an existing folder, or "" for
// the current folder. The sender's name never chooses the folder.
func SavePath(f core.File, target string) string {
	if info, err := os.Stat(cmp.Or(target, ".")); err == nil && info.IsDir() || strings.HasSuffix(target, "/") {
		return filepath.Join(target, file.SafeName(f.Name))
	}
	return target
}

// Save writes a file to path, readable only by the owner. The path appears only with
// the whole, verified content. It fails with [fs.ErrExist] if something is there. Each
// progress writer also gets the content as it is written.
func (s *Service) Save(ctx context.Context, f core.File, path string, progress ...io.Writer) error {
	if _, err := os.Lstat(path); err == nil {
		return apperr.SetHint(app.AsUsage(fault.Wrapf(fault.InvalidArgument, fs.ErrExist, "%s", path)),
			"choose another path with -o, or replace it with --force")
	}
	if info, err := os.Stat(filepath.Dir(path)); err != nil || !info.IsDir() {
		return apperr.SetHint(apperr.Usagef("the folder %s does not exist", filepath.Dir(path)), "create it first")
	}
	return ownerfile.CreateWith(path, func(w *os.File) error { return s.Copy(ctx, f, io.MultiWriter(w, io.MultiWriter(progress...))) })
}

// Replace is [Service.Save], but replaces a regular file or a link at path.
func (s *Service) Replace(ctx context.Context, f core.File, path string, progress ...io.Writer) error {
	if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeType&^fs.ModeSymlink != 0 {
		return apperr.SetHint(apperr.Usagef("%s is not a regular file", path), "to write to a pipe or device, use -o -")
	}
	temporary := filepath.Join(filepath.Dir(path), ".ace-"+suite.NewMessageID())
	if err := s.Save(ctx, f, temporary, progress...); err != nil {
		return err
	}
	if err := os.Rename(temporary, path); err != nil {
		return errors.Join(fault.Wrap(fault.StorageFailed, err), os.Remove(temporary))
	}
	return ownerfile.SyncDir(filepath.Dir(path))
}
