package files

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/secretscan"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// ArchiveName returns the name under which a folder is sent.
func ArchiveName(folder string) string { return archiveRoot(folder) + ".tar" }

func archiveRoot(folder string) string {
	absolute, _ := filepath.Abs(folder) // without a working directory, the name is "folder"
	if name := filepath.Base(absolute); name != "/" && name != "." {
		return name
	}
	return "folder"
}

// Archive returns a tar archive of a folder. An unchanged folder gives the same bytes.
// Symbolic links are stored and not followed. Sockets, pipes, devices, ace's own data
// folder and files with its secrets are left out with a warning. A folder above the size
// limit fails before its first byte. The caller closes the result.
func Archive(ctx context.Context, a *app.App, folder string) io.ReadCloser {
	ctx, cancel := context.WithCancel(ctx)
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.CloseWithError(writeArchive(ctx, a, w, folder))
	}()
	return archive{r, cancel, done}
}

type archive struct {
	*io.PipeReader
	cancel context.CancelFunc
	done   <-chan struct{}
}

func (a archive) Close() error {
	err := a.PipeReader.Close()
	a.cancel()
	<-a.done
	return err
}

func writeArchive(ctx context.Context, a *app.App, w io.Writer, folder string) error {
	top, err := filepath.EvalSymlinks(folder)
	if err != nil {
		return err
	}
	passphrases, forget := passphraseFiles(a)
	defer forget()
	filter := folderFilter{passphrases: passphrases, logs: map[string]bool{}, buffer: make([]byte, 256<<10), scanned: file.MaxSize}
	filter.data, _ = os.Stat(a.DataDir()) // if it is missing, no folder is the same
	switch size, err := filter.measure(ctx, top); {
	case err != nil:
		return err
	case size > file.MaxSize:
		return apperr.SetHint(apperr.Usagef("the folder %s is larger than %d GiB", termtext.Line(folder), file.MaxSize>>30), "send its subfolders one by one, or compress it")
	}
	buffered := bufio.NewWriterSize(w, 256<<10)
	out := tar.NewWriter(buffered)
	err = filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		switch reason, err := filter.exclude(ctx, path, info); {
		case err != nil:
			return err
		case reason != "" && path == top:
			return apperr.SetHint(apperr.Usagef("cannot send %s: %s", termtext.Line(folder), reason),
				"to move an identity to another machine, use ace identity backup create")
		case reason != "":
			a.Warn("%s is left out: %s", termtext.Line(path), reason)
			if info.IsDir() {
				return filepath.SkipDir
			}
			return nil
		}
		if name := info.Name(); name == ".git" || name == ".env" || strings.HasPrefix(name, ".env.") {
			a.Warn("%s is included, and may hold passwords or other secrets", termtext.Line(path))
		}
		relative, err := filepath.Rel(top, path)
		if err != nil {
			return err
		}
		return addToArchive(out, path, filepath.Join(archiveRoot(folder), relative), info)
	})
	if err != nil {
		return err
	}
	if err := out.Close(); err != nil {
		return err
	}
	return buffered.Flush()
}

// folderFilter decides which entries of a folder stay behind.
type folderFilter struct {
	data        fs.FileInfo // of the data folder
	passphrases [][]byte
	logs        map[string]bool // the paths of the write-ahead logs of the stores so far
	buffer      []byte
	scanned     int64 // how many bytes of a file are searched for secrets
}

const (
	// tarBlock is the size of an entry's header, and the unit of its content.
	tarBlock = 512
	// headBytes is enough of a file to recognise a store or a backup.
	headBytes = 64 << 10
)

// measure returns the size of a folder's archive, and stops counting above the limit. It
// reads only the start of large files, which shows the stores and backups that stay behind.
func (f folderFilter) measure(ctx context.Context, top string) (size int64, err error) {
	f.scanned, f.logs = headBytes, map[string]bool{}
	err = filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
		var reason string
		if info.IsDir() || info.Size() > headBytes {
			reason, err = f.exclude(ctx, path, info)
		}
		switch {
		case reason != "" && info.IsDir():
			return filepath.SkipDir
		case reason != "" || err != nil:
			return err
		case info.Mode().IsRegular():
			size += (info.Size() + tarBlock - 1) / tarBlock * tarBlock
		}
		if size += tarBlock; size > file.MaxSize {
			return filepath.SkipAll
		}
		return nil
	})
	return size, err
}

// exclude returns why an entry is left out, or "". It needs the entries in lexical order.
func (f folderFilter) exclude(ctx context.Context, path string, info fs.FileInfo) (reason string, err error) {
	switch {
	case os.SameFile(info, f.data):
		return "it holds your keys and messages", nil
	case info.IsDir(), info.Mode()&fs.ModeSymlink != 0:
		return "", nil
	case !info.Mode().IsRegular():
		return "it is not a file, a folder or a link", nil
	case f.logs[path]:
		return "it is part of a store", nil
	}
	content, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer content.Close()
	scanner := secretscan.New(f.passphrases...)
	_, err = io.CopyBuffer(scanner, cancellable{ctx, io.LimitReader(content, f.scanned)}, f.buffer)
	found := scanner.Finish()
	if err != nil || found == 0 {
		return "", err
	}
	if found&(secretscan.IdentityStore|secretscan.RelayStore) != 0 {
		f.logs[path+"-wal"] = true
	}
	return "it contains " + found.String(), nil
}

// addToArchive adds one entry, without the names and numbers of its owner.
func addToArchive(out *tar.Writer, path, name string, info fs.FileInfo) (err error) {
	h := &tar.Header{Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime().Truncate(time.Second)}
	switch {
	case info.IsDir():
		h.Typeflag, h.Name = tar.TypeDir, name+"/"
		return out.WriteHeader(h)
	case info.Mode()&fs.ModeSymlink != 0:
		h.Typeflag = tar.TypeSymlink
		h.Linkname, err = os.Readlink(path)
		if err != nil {
			return err
		}
		return out.WriteHeader(h)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	h.Typeflag, h.Size = tar.TypeReg, info.Size()
	if err := out.WriteHeader(h); err != nil {
		return err
	}
	if _, err = io.CopyN(out, f, h.Size); errors.Is(err, io.EOF) {
		return fmt.Errorf("%s became shorter while it was read", path)
	}
	return err
}
