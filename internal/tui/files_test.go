package tui

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/app/send"
)

// sendFile sends the first three parts of a file. An upload could not be stopped at a known point.
func (a agent) sendFile(to agent, name string, content []byte) {
	staged := must(files.Of(a.Session).Stage(a.ctx, name, "the **caption**", bytes.NewReader(content)))
	defer staged.Close()
	out := must(send.New(a.Session).Send(a.ctx, send.Request{To: to.ACEID(), File: staged, QueueOnly: true}))
	check(a.Endpoint().Store().Update(a.ctx, func(tx *store.Tx) error { return tx.Uploads().SendByParts(out.MessageID) }))
	send.New(a.Session).StartSending(a.ctx, out)
}

// sparseFile creates a file of zeros that takes no room.
func (w *world) sparseFile(name string, size int64) {
	check(os.WriteFile(filepath.Join(w.dir, name), nil, 0o600))
	check(os.Truncate(filepath.Join(w.dir, name), size))
}

func TestFailedAttachmentKeepsTheDraft(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	bob.say(alice, "", "hello")
	w.sparseFile("a b.bin", 3)
	d := w.openAlice().see("hello").press("r", "my caption", "ctrl+o", "~/missing", "enter").see("✗ The file")
	d.press("ctrl+u", "~", "enter").see("✗ The path").press("ctrl+u", `~/a\ b.bin`, "enter").see("Attached: a b.bin (3 bytes)")
	check(os.Remove(filepath.Join(w.dir, "a b.bin")))
	d.press("ctrl+s").see("The draft is kept", "my caption", "Attached: a b.bin")
	d.press("ctrl+o", "ctrl+u", "enter").lacks("Attached").press("ctrl+s").see("→ relayed")
	if got := bob.pull(); len(got) != 1 || got[0] != `{"message":"my caption"}` {
		t.Errorf("bob received %q", got)
	}
}

func TestKeysWorkWhileAFileIsEncrypted(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	bob.say(alice, "", "hello")
	w.sparseFile("big", 5<<20)
	d := w.openAlice().see("hello").press("r", "my caption", "ctrl+o", "~/big", "enter")
	// A pipe without a writer takes the file's place, so that the copy cannot finish.
	pipe := filepath.Join(w.dir, "big")
	check(errors.Join(os.Remove(pipe), syscall.Mkfifo(pipe, 0o600)))
	defer func() { check(must(os.OpenFile(pipe, os.O_RDWR, 0)).Close()) }() // ends the waiting open
	shows := func(text string) {
		t.Helper()
		d.until(text, func() bool { return strings.Contains(d.screen(), text) })
	}
	d.feed(keyOf("ctrl+s"))
	shows("encrypting")
	d.feed(keyOf("q"))
	shows("Leave before the file is ready?")
	d.dialogShown = epoch.Add(-confirmDelay)
	d.feed(keyOf("n")).feed(keyOf("r"))
	shows("Stop encrypting this file?")
	d.press("y").see("The file was not sent").press("r").see("my caption", "Attached: big (5 MiB)")
	if files := must(files.Of(alice.Session).List(w.ctx, "")); len(files) > 0 {
		t.Errorf("queued %+v", files)
	}
}

func TestTransfersShowProgressAndCanBeCancelled(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	bob.say(alice, "", "hello")
	bob.sendFile(alice, "in.bin", make([]byte, 10<<20)) // bob does not continue it
	w.sparseFile("out.bin", 1<<10)
	d := w.openAlice().see("arriving file", "in.bin (10 MiB)", "↓ 1 file 22%", "22% of 10 MiB")
	d.press("f", "W").see("nothing to save").press("A").see("Stop receiving").press("y").see("Cancelled the transfer", "refused").lacks("↓ 1 file")
	d.press("1", "r", "ctrl+o", "~/out.bin", "enter", "ctrl+s").see("↑ 1 file 0%", "0% of 1 KiB", "A cancel")
	d.press("A").see("Stop sending").press("y").see("abandoned").lacks("↑ 1 file")
	if files := must(files.Of(alice.Session).List(w.ctx, "")); len(files) != 2 || files[0].State != core.StateRefused || files[1].State != core.StateAbandoned {
		t.Errorf("the files are %+v", files)
	}
}

func TestSenderChoosesNeitherTheFolderNorAnEscapeSequence(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	bob.sendFile(alice, "..\\.bin\x1b[2J\u202e", []byte("content"))
	const name = "bin_[2J_"
	folder := filepath.Join(w.dir, "downloads")
	check(os.MkdirAll(filepath.Join(folder, name), 0o700))
	d := w.openAlice().see(name+" (7 bytes)", "the caption").press("W", "ctrl+u", "~/missing/", "enter").see("✗ The folder")
	checkFrame(t, d.model)
	d.press("ctrl+u", "~/downloads", "enter").see("✗ ")
	check(os.Remove(filepath.Join(folder, name))) // fails unless it is still empty
	d.press("enter").see("✓ Saved")
	if got := string(must(os.ReadFile(filepath.Join(folder, name)))); got != "content" {
		t.Errorf("saved %q", got)
	}
}

func TestLinearModeAttachesAndSaves(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	alice, bob := w.pair()
	bob.sendFile(alice, "in.bin", []byte("content"))
	alice.pull()
	d := w.openLinear(t, "alice")
	d.enter("files", "1", "save", "~").hear("in.bin (7 bytes)", "Saved ")
	d.enter("reply", "returned", ":attach", "~/in.bin", ":send").hear("Attached in.bin (7 bytes)", "> returned")
}
