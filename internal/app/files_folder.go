package app

import (
	"archive/tar"
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ace-toolkit/ace/internal/termtext"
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
// Symbolic links are stored and not followed. Sockets, pipes, devices and ace's own data
// folder are left out with a warning. The caller closes the result.
func (a *App) Archive(folder string) io.ReadCloser {
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.CloseWithError(a.writeArchive(w, folder))
	}()
	return archive{r, done}
}

type archive struct {
	*io.PipeReader
	done <-chan struct{}
}

func (a archive) Close() error {
	err := a.PipeReader.Close()
	<-a.done
	return err
}

func (a *App) writeArchive(w io.Writer, folder string) error {
	top, err := filepath.EvalSymlinks(folder)
	if err != nil {
		return err
	}
	data, _ := os.Stat(a.DataDir()) // if it is missing, no folder is the same
	buffered := bufio.NewWriterSize(w, 256<<10)
	out := tar.NewWriter(buffered)
	err = filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
		switch {
		case err != nil:
			return err
		case os.SameFile(info, data):
			a.Warn("%s is left out: it holds your keys and messages", termtext.Line(path))
			return filepath.SkipDir
		case info.Mode()&fs.ModeType&^(fs.ModeDir|fs.ModeSymlink) != 0:
			a.Warn("%s is left out: it is not a file, a folder or a link", termtext.Line(path))
			return nil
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
	return cmp.Or(out.Close(), buffered.Flush())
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
		return cmp.Or(err, out.WriteHeader(h))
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
