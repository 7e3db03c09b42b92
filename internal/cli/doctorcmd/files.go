package doctorcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/keystore"
)

// maxFiles limits how many files of the data folder are checked.
const maxFiles = 10_000

// examineFiles checks the owner and mode of everything in the data folder. Other
// commands refuse files that other users can access.
func (c *checkup) examineFiles(context.Context) {
	home, err := filepath.EvalSymlinks(c.DataDir()) // the data folder itself may be a link
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	before, seen := len(c.found), 0
	if err == nil {
		err = filepath.WalkDir(home, func(path string, e fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) {
				return nil // a process has just removed it
			}
			if err != nil {
				return err
			}
			if seen++; seen > maxFiles {
				return fs.SkipAll
			}
			if e.IsDir() && path == filepath.Join(home, "lost+found") {
				return fs.SkipDir // part of a volume's file system
			}
			info, err := e.Info()
			if err != nil {
				return nil
			}
			if c.examineFile(path, info) && e.IsDir() {
				return fs.SkipDir
			}
			return nil
		})
	}
	if err != nil {
		c.failed(severityProblem, "files", err).advise("run ace as the user who owns %s", home)
	}
	if len(c.found) == before {
		c.ok("files", "The files in %s have safe owners and permissions.", c.DataDir())
	}
}

// examineFile checks one file or folder, and reports whether it is a folder that cannot
// be listed.
func (c *checkup) examineFile(path string, info fs.FileInfo) (closed bool) {
	mode, want, check := info.Mode(), fs.FileMode(0o600), ownerfile.CheckFile
	if mode.IsDir() {
		want, check = 0o700, ownerfile.CheckDir
	}
	want |= mode.Perm() & 0o100 // a handler script must stay executable
	refused, uid := check(path), ownerOf(info)
	switch {
	case mode&fs.ModeSymlink != 0:
		c.examineLink(path)
	case mode.IsRegular() && info.Name() == ".DS_Store":
		// The Finder of macOS keeps the view settings of a folder in it.
	case mode.Type() == fs.ModeSocket:
		// A relay, a node or a server listens on it, or replaces it at its next start.
	case !mode.IsRegular() && !mode.IsDir():
		c.add(severityWarning, "file_kind", "%s is neither a regular file nor a folder.", path).
			advise("ace did not create it; unless another program uses it there, move it out of the data folder")
	case uid != os.Geteuid() && refused == nil: // a mounted volume
	case uid != os.Geteuid() && mode.IsDir() && mode.Perm()&0o002 != 0:
		c.add(severityWarning, "file_mode", "All users can write to %s (mode %04o), so they could remove your identities.", path, mode.Perm()).
			advise("move its content into a new folder inside it, and use that as --home")
	case uid != os.Geteuid():
		c.add(severityProblem, "file_owner", "%s belongs to user %d, not to you.", path, uid).
			command("chown " + strconv.Itoa(os.Geteuid()) + " " + view.ShellQuote(path)).advise("only root can run this; ask an administrator if necessary")
	case mode.Perm()&0o077 != 0 && refused != nil:
		f := c.add(severityProblem, "file_mode", "%s is open to other users (mode %04o).", path, mode.Perm())
		f.mode(path, want)
		f.loose = true
	case mode.Perm()&want != want:
		c.add(severityProblem, "file_mode", "You cannot read or write %s (mode %04o).", path, mode.Perm()).mode(path, want)
	}
	return mode.IsDir() && mode.Perm()&0o500 != 0o500
}

// mergeLoose reports all paths that are open to other users in one finding, because a careless
// copy opens every file. After --fix, each path that remains keeps its own finding.
func (c *checkup) mergeLoose() {
	i := slices.IndexFunc(c.found, func(f *finding) bool { return f.loose })
	if i < 0 || c.o.fix {
		return
	}

	first := c.found[i]
	before := len(c.found)
	c.found = slices.DeleteFunc(c.found, func(f *finding) bool { return f.loose && f != first })
	others := before - len(c.found)
	if others == 0 {
		first.advise("run that command, or %s", c.ace("doctor --fix"))
		return
	}

	first.Message += fmt.Sprintf(" The same applies to %s in the data folder.", view.Count(others, "other path"))
	first.command(c.ace("doctor --fix"))
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

func ownedByUser(path string) bool {
	info, err := os.Stat(path)
	return err == nil && ownerOf(info) == os.Geteuid()
}

// reportForeignHome reports whether the identities belong to another user, as when root
// examines the data folder of a service.
func (c *checkup) reportForeignHome() bool {
	dir := c.IdentitiesDir()
	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrPermission) {
		dir = c.DataDir()
		info, err = os.Stat(dir)
	}
	if err != nil || ownerOf(info) == os.Geteuid() || ownerfile.CheckDir(dir) == nil {
		return false
	}
	c.Options.Home = c.DataDir()                                                // the other user's default differs
	c.Options.Process.Getenv = func(string) (string, bool) { return "", false } // and sudo drops the variables
	c.add(severityProblem, "file_owner", "%s belongs to user %d, so nothing was checked.", dir, ownerOf(info)).
		advise("run doctor as that user: sudo -u '#%d' %s", ownerOf(info), c.ace("doctor"))
	return true
}

// mode makes chmod the fix of a finding.
func (f *finding) mode(path string, want fs.FileMode) {
	f.command(fmt.Sprintf("chmod %04o %s", want, view.ShellQuote(path))).safely(func() error {
		if info, err := os.Lstat(path); err != nil || info.Mode()&fs.ModeSymlink != 0 {
			return errors.Join(err, errors.New("it has become a link"))
		}
		return os.Chmod(path, want)
	})
}

// examineLink reports a symbolic link. The next change would replace it with a file and
// leave the old keys at its target.
//
// It has no fix command. The target may be in use, shared, or on a disk that is not mounted.
func (c *checkup) examineLink(path string) {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		c.add(severityProblem, "file_link", "%s is a broken symbolic link.", path).
			advise("mount the disk that holds its target, or put the target back; without the link, ace would not find that data again")
		return
	}
	if !replacesFile(path, target) {
		return
	}
	c.add(severityWarning, "file_link", "%s is a link to %s. The next change replaces the link and leaves the old content there.", path, target).
		advise("stop ace, then put the file itself in place of the link")
}

// replacesFile reports whether a change could replace the link at path. A folder is never
// replaced, a database is written in place, and a relay follows the links in its folder.
func replacesFile(path, target string) bool {
	if info, err := os.Stat(target); err == nil && info.IsDir() || filepath.Ext(path) == ".db" {
		return false
	}
	_, err := os.Lstat(filepath.Join(filepath.Dir(path), "relay.db"))
	return err != nil
}

// leftoverAge is the age at which a temporary file counts as abandoned.
const leftoverAge = time.Hour

// temporary is the name prefix of files that are still being written.
const temporary = ".new-"

// examineLeftovers looks for files left by killed processes. It runs before the identity
// is opened, because opening completes an interrupted key change.
func (c *checkup) examineLeftovers(context.Context) {
	before := len(c.found)
	folders := []string{c.DataDir(), c.IdentitiesDir(), filepath.Join(c.ConfigDir(), "ace")}
	if c.name != "" {
		folders = append(folders, c.IdentityDir(c.name))
	}
	for _, dir := range folders {
		entries, _ := os.ReadDir(dir) // examineFiles reports unreadable folders
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), temporary) && e.Type().IsRegular() {
				c.examineTemporary(filepath.Join(dir, e.Name()), e)
			}
		}
	}
	unfinished, _ := keystore.Unfinished(c.IdentitiesDir())
	for _, path := range unfinished {
		c.examineUnfinished(path)
	}
	c.examineScratch()
	if c.name != "" && keystore.Interrupted(c.IdentityDir(c.name)) {
		c.add(severityNotice, "change_interrupted", "A key change of %s was interrupted. The next command completes or undoes it.", c.name).
			command(c.ace("identity show"))
	}
	if len(c.found) == before {
		c.ok("leftovers", "There are no files from interrupted commands.")
	}
}

// examineScratch looks for the work folder of a killed backup, which may hold a copy of
// the store.
func (c *checkup) examineScratch() {
	dir := filepath.Join(c.DataDir(), ".scratch")
	if _, err := os.Lstat(dir); err != nil {
		return
	}
	if _, held, err := ownerfile.Held(dir + ".lock"); held || err != nil {
		return // a backup is running
	}
	c.add(severityWarning, "scratch", "%s was left by a backup that was killed, and may hold a copy of the store.", dir).
		command("rm -r " + view.ShellQuote(dir)).
		safely(func() error {
			_, remove, err := c.Scratch() // takes the lock and empties the folder
			if err == nil {
				remove()
			}
			return err
		})
}

func (c *checkup) examineTemporary(path string, e fs.DirEntry) {
	info, err := e.Info()
	if err != nil || time.Since(info.ModTime()) < leftoverAge {
		return // a process may still be writing it
	}
	c.add(severityNotice, "temporary_file", "%s was left by a process that was killed.", path).
		command("rm " + view.ShellQuote(path)).safely(func() error { return os.Remove(path) })
}

// examineUnfinished reports the folder of an identity whose creation was interrupted.
func (c *checkup) examineUnfinished(path string) {
	info, err := os.Lstat(path)
	if err != nil || time.Since(info.ModTime()) < leftoverAge {
		return
	}
	c.add(severityNotice, "unfinished_identity", "%s was left by a command that was killed while it created an identity.", path).
		command("rm -r " + view.ShellQuote(path)).
		safely(func() error { return keystore.RemoveUnfinished(c.IdentitiesDir(), c.Invocation.Options.Command, c.now) })
}

// examineNextRoot checks the mode of a next root that is still on this machine.
func (c *checkup) examineNextRoot(context.Context) {
	if c.id == nil || c.id.Settings.NextRoot == "" || c.id.Settings.Dev {
		return
	}
	path := c.id.Settings.NextRoot
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) && ownerfile.CheckRead(path) != nil {
		c.add(severityProblem, "file_mode", "The recovery key %s is open to other users.", path).mode(path, 0o600)
	}
}
