package filecmd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/feature/agents"
)

// saveAll saves the caller's received files into a folder. One failure does not stop the others.
func saveAll(ctx context.Context, a *command.Invocation, output string) (err error) {
	a.IO.CatchSignals()
	folder, err := a.Path(cmp.Or(output, "."))
	if err != nil {
		return err
	}
	if info, err := os.Stat(folder); err != nil || !info.IsDir() {
		return apperr.SetHint(apperr.Usagef("with --all, -o must name a folder, and %s is not one", output), "create it first")
	}
	s, err := a.OpenLocal(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	files, err := files.Of(s).List(ctx, "")
	if err != nil {
		return err
	}
	failures, found := command.Batch{Invocation: a}, false
	for _, f := range files {
		if f.Outgoing || !f.Stored || ctx.Err() != nil {
			continue
		}
		if own, err := s.Agent(ctx).Take(ctx, agents.Mail{Peer: f.Peer, MessageID: f.MessageID}); err != nil {
			return err
		} else if !own {
			continue
		}
		found = true
		if path, err := saveOnce(ctx, s, f, folder); err != nil {
			failures.Report(f.MessageID, err)
		} else if err := a.Print(newSavedResult(f, path)); err != nil {
			return err
		}
	}
	if !found {
		a.Say("there is no received file to save")
	}
	endErr := failures.End()
	return cmp.Or(context.Cause(ctx), endErr)
}

// saveOnce saves a file under its name, or with its ID if another file has that name. It
// leaves a copy that is already there.
func saveOnce(ctx context.Context, s *app.Session, f core.File, folder string) (path string, err error) {
	name := file.SafeName(f.Name)
	extension := filepath.Ext(name)
	for _, suffix := range []string{"", "-" + f.MessageID[:8], "-" + f.MessageID} {
		path = filepath.Join(folder, strings.TrimSuffix(name, extension)+suffix+extension)
		if err = files.Of(s).Save(ctx, f, path); !errors.Is(err, fs.ErrExist) {
			return path, err
		}
		if isCopy(path, f) {
			return path, nil
		}
	}
	return path, err
}

// isCopy reports whether path is a regular file with the content of f.
func isCopy(path string, f core.File) bool {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || info.Size() != f.Size {
		return false
	}
	existing, err := os.Open(path)
	if err != nil {
		return false
	}
	defer existing.Close()
	digest := sha256.New()
	_, err = io.Copy(digest, existing)
	return err == nil && hex.EncodeToString(digest.Sum(nil)) == f.SHA256
}
