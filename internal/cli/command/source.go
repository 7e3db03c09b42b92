package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Source is a file, a folder or standard input that is to be sent.
type Source struct {
	Name, Caption string

	path   string // "" for standard input
	folder bool
}

// Sources checks the arguments of --file before anything is queued. name replaces the
// sources' names unless it is "". text holds the caption, if there is one.
func (a *Invocation) Sources(ctx context.Context, paths []string, name string, text []string, o TextOptions) (sources []Source, err error) {
	caption := ""
	if len(paths) > 0 && len(text) > 0 && text[0] != "" {
		body, err := a.readTextBody(text, o)
		if err != nil {
			return nil, err
		}
		caption = profile.TextOf(body)
		if isRegularFile(caption) {
			a.Warn("%q is the caption; %s", caption, cmp.Or(a.GlobHint(), "to send that file too, repeat --file"))
		}
	}
	for _, typed := range paths {
		s, err := a.source(ctx, typed)
		if err != nil {
			return nil, err
		}
		s.Name, s.Caption = files.Name(cmp.Or(name, s.Name)), caption
		if err := files.CheckInfo(s.Name, caption); err != nil {
			return nil, err
		}
		sources = append(sources, s)
	}
	return sources, nil
}

func (a *Invocation) source(ctx context.Context, typed string) (s Source, err error) {
	switch {
	case typed == "-" && a.IO.InTTY:
		return s, apperr.SetHint(apperr.Usagef("--file - reads standard input, which is a terminal"), "pipe the content in, or name a file")
	case typed == "-":
		return Source{Name: "stdin"}, nil
	}
	if s.path, err = a.Path(typed); err != nil {
		return s, err
	}
	s.Name = filepath.Base(s.path)
	switch info, err := os.Stat(s.path); {
	case err == nil && info.IsDir():
		s.Name, s.folder = files.ArchiveName(s.path), true
		return s, nil
	case err == nil && !info.Mode().IsRegular(): // a pipe can be opened only once
		return s, nil
	}
	f, err := files.OpenToSend(ctx, s.path)
	if err != nil {
		return s, err
	}
	return s, f.Close()
}

// Stage copies a source into the store. The caller closes the result.
func (a *Invocation) Stage(ctx context.Context, s *app.Session, source Source, progress *Progress) (*core.StagedFile, error) {
	content := io.NopCloser(a.IO.In)
	switch {
	case source.folder:
		content = files.Archive(ctx, a.App, source.path)
	case source.path != "":
		f, err := files.OpenToSend(ctx, source.path)
		if err != nil {
			return nil, err
		}
		content = f
	}
	defer content.Close()
	return files.Of(s).Stage(ctx, source.Name, source.Caption, progress.Reader("encrypting "+termtext.Line(source.Name), interruptible{ctx, content}))
}

// interruptible is a reader that returns when ctx ends, even from a silent pipe. The
// caller must not reuse its buffer after that.
type interruptible struct {
	ctx context.Context
	r   io.Reader
}

func (i interruptible) Read(p []byte) (int, error) {
	return userinput.Interruptible(i.ctx, func() (int, error) { return i.r.Read(p) })
}

// Transfer returns a function that shows a transfer's progress, rate and time left.
func (p *Progress) Transfer() func(done, total int64) {
	var start time.Time
	var before int64 // confirmed by an earlier run
	return func(done, total int64) {
		if start.IsZero() {
			start, before = time.Now(), done
		}
		text := fmt.Sprintf("%s of %s", view.Size(done), view.Size(total))
		if rate := float64(done-before) / time.Since(start).Seconds(); done > before {
			left := time.Duration(float64(total-done) / rate * float64(time.Second))
			text += fmt.Sprintf(", %s/s, %s left", view.Size(int64(rate)), left.Round(time.Second))
		}
		p.Set("sending: %s", text)
	}
}

// SayUnsent tells the user that part of a file has not left this machine.
func (a *Invocation) SayUnsent() {
	a.Say("part of a file is still queued here, and the rest needs a running ace: ace listen, ace tui, ace pull or ace wait receipt ID sends it; see ace file list")
	if a.usesMesh() {
		a.Say("a file needs a direct link to its recipient or a relay; other neighbours neither forward nor store its content")
	}
}

// usesMesh reports whether the current identity's mesh is configured or running.
func (a *Invocation) usesMesh() bool {
	id, err := a.CurrentIdentity()
	if err != nil {
		return false
	}

	_, running, _ := ownerfile.Held(id.Mesh().LockPath())
	return running || a.App.Config().MeshOf(id.Name).On()
}
