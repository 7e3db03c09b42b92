package tui

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	tea "github.com/charmbracelet/bubbletea"

	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
	"github.com/ace-toolkit/ace/internal/tui/widget"
)

// editorMsg says that $EDITOR has exited.
type editorMsg struct{ err error }

const editorFile = "message.txt"

// editDraft opens the draft in $EDITOR. The editor needs a plaintext file, which
// goes to a memory-backed directory. If there is none, the user decides.
func (m *model) editDraft() {
	for _, parent := range []string{m.options.Getenv("XDG_RUNTIME_DIR"), "/dev/shm"} {
		if parent != "" && m.startEditor(parent) == nil {
			return
		}
	}
	warning := "This system has no memory-backed directory. The draft will be written unencrypted to " +
		os.TempDir() + ", readable only by you, and removed when the editor exits."
	m.ask("Write the draft to disk?", "edit", draw.Paragraph(theme.Plain, warning), func() {
		if err := m.startEditor(os.TempDir()); err != nil {
			m.fail(err)
		}
	})
}

// startEditor writes the draft to a private directory, which also receives the
// swap and backup files that editors create next to a file.
func (m *model) startEditor(parent string) (err error) {
	if m.editorDir, err = os.MkdirTemp(parent, "ace-draft-"); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(m.editorDir, editorFile), []byte(m.composer.area.Value()), 0o600); err != nil {
		m.removeEditorFile()
		return err
	}
	m.editing.Store(true)
	m.emit(tea.ExecProcess(m.editorCommand(), func(err error) tea.Msg { return editorMsg{err} }))
	return nil
}

// editorCommand runs the editor through the shell, as git does, so that the
// variable may contain arguments. The path is passed as data.
func (m *model) editorCommand() *exec.Cmd {
	editor := cmp.Or(m.options.Getenv("VISUAL"), m.options.Getenv("EDITOR"), "vi")
	return exec.CommandContext(m.lifetime, "/bin/sh", "-c", editor+` "$1"`, "sh", filepath.Join(m.editorDir, editorFile))
}

func (m *model) editorClosed(err error) {
	if m.composer == nil { // the user quit before the editor started
		return
	}
	defer m.removeEditorFile()
	var text []byte
	if err == nil {
		text, err = os.ReadFile(filepath.Join(m.editorDir, editorFile))
	}
	if m.options.Mouse {
		m.emit(tea.EnableMouseCellMotion)
	}
	if err != nil {
		m.fail(fmt.Errorf("the editor failed (%w), so the draft is unchanged. Check $VISUAL and $EDITOR", err))
		return
	}
	m.composer.area = widget.NewTextArea(strings.TrimRight(strings.TrimPrefix(string(text), "\ufeff"), "\r\n"))
	m.autosave()
}

func (m *model) removeEditorFile() {
	if err := os.RemoveAll(m.editorDir); err != nil {
		m.fail(fmt.Errorf("the editor's copy of the draft could not be removed: %w", err))
	}
	m.editorDir = ""
	m.editing.Store(false)
}
