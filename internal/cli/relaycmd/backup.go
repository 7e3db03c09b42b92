package relaycmd

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// relayBackup is the result of ace relay backup.
type relayBackup relayadmin.Backup

func (b relayBackup) Render(p *view.Page) {
	p.Row("backup", b.Path)
	p.Row("sha256", b.SHA256)
	p.Row("size", view.Count(b.Size, "byte"))
	storeReport(b.Report).Render(p)
}

// standardStream as a file name means standard input or output.
const standardStream = "-"

// backupName is the time layout of a backup's name in a folder.
const backupName = "relay-20060102T150405Z.backup"

func newRelayBackupCmd(a *command.Invocation) *cobra.Command {
	var target adminTarget
	var out string
	var keep int
	c := &cobra.Command{
		Use:   "backup (-o FILE | -o DIR --keep N)",
		Short: "Back up the relay's store to a file",
		Long: `Copy the relay's store to a new file with mode 0600 that belongs to you. The
relay may be running or stopped. Every packet in the copy is verified before the
file appears. -o - writes the backup to standard output.

With --keep, -o names a folder. The backup is saved there as relay-TIME.backup.
If it is intact, all but the newest N files with such a name are deleted. For a
daily backup, see ace relay unit --backup.

The backup contains the encrypted packets, their recipients and the secret TLS
key of a self-signed relay. A running relay needs room for a temporary copy. A
store on a read-only disk can be backed up if its relay shut down cleanly.`,
		Example: `  ace relay backup -o relay.backup
  ace relay backup -o /var/backups/ace-relay --keep 14
  ace relay backup -o - | ssh vault 'umask 077; cat > relay.backup'`,
	}
	target.addTo(c.Flags())
	c.Flags().StringVarP(&out, "output", "o", "", "write the backup to `FILE`, which must not exist, or to standard output with -")
	c.Flags().IntVar(&keep, "keep", 0, "save the backup in the folder of -o, and keep the newest `N` there")
	return a.Leaf(c, 0, 0, []any{relayBackup{}}, func(ctx context.Context, _ []string) error {
		path, err := backupPath(a, out, given(c.Flags(), "keep", keep))
		if err != nil {
			return err
		}
		b, err := runRelayBackup(ctx, a, &target, path)
		switch {
		case err != nil:
			return hintLost(err, target.flags())
		case path == standardStream:
			a.Say("wrote a backup of %s with the SHA-256 %s", view.Count(b.Size, "byte"), b.SHA256)
		default:
			if err := a.Print(relayBackup(b)); err != nil {
				return err
			}
		}
		if err := checkIntact(b.Report, "the backup", target.flags()); err != nil || keep == 0 {
			return err
		}
		return pruneBackups(a, path, keep)
	})
}

// backupPath returns the absolute path of the new backup, or standardStream. With
// keep, it creates the folder.
func backupPath(a *command.Invocation, out string, keep *int) (string, error) {
	switch {
	case out == "":
		return "", apperr.Usagef("-o FILE is required")
	case keep != nil && (*keep < 1 || out == standardStream):
		return "", apperr.Usagef("--keep needs a number from 1 and a folder in -o")
	case out == standardStream && (a.IO.OutTTY || a.Flags.JSON):
		return "", apperr.SetHint(apperr.Usagef("-o - writes a binary file, so it works neither with a terminal nor with --json"), "redirect standard output, or pass -o FILE")
	case out == standardStream:
		return out, nil
	}
	path, err := filepath.Abs(out)
	if err != nil {
		return "", apperr.Usagef("-o: %v", err)
	}
	if keep != nil {
		if err := ownerfile.MakeDir(path); err != nil {
			return "", err
		}
		path = filepath.Join(path, time.Unix(a.Now(), 0).UTC().Format(backupName))
	}
	if info, err := os.Lstat(path); err == nil {
		exists := fault.New(fault.StorageFailed, "%s already exists", path)
		if info.IsDir() {
			return "", apperr.SetHint(exists, "name a new file in that folder, or add --keep N to have it named by the time")
		}
		return "", apperr.SetHint(exists, "choose a new file name for the backup")
	}
	const write = 2 // W_OK of access(2)
	if err := syscall.Access(filepath.Dir(path), write); err != nil {
		return "", apperr.SetHint(fault.Wrapf(fault.StorageFailed, err, "cannot write to %s", filepath.Dir(path)), "choose a folder that exists and that you can write to")
	}
	return path, nil
}

// pruneBackups keeps the backup at path and the keep-1 newest others in its folder. It
// also deletes what killed backups of a stopped relay have left there.
func pruneBackups(a *command.Invocation, path string, keep int) error {
	entries, err := os.ReadDir(filepath.Dir(path)) // sorted by name, and so by time
	for _, e := range entries {
		name, _, partial := strings.Cut(e.Name(), ".partial")
		if _, foreign := time.Parse(backupName, name); partial && foreign == nil && name < filepath.Base(path) {
			err = errors.Join(err, os.Remove(filepath.Join(filepath.Dir(path), e.Name())))
		}
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		_, err := time.Parse(backupName, e.Name())
		return err != nil || !e.Type().IsRegular() || e.Name() == filepath.Base(path)
	})
	for _, e := range entries[:max(0, len(entries)-(keep-1))] {
		a.Say("deleting the old backup %s", e.Name())
		err = errors.Join(err, os.Remove(filepath.Join(filepath.Dir(path), e.Name())))
	}
	return fault.Wrap(fault.StorageFailed, err)
}

// saveBackup creates the file at path with the bytes that fill writes.
func saveBackup(a *command.Invocation, path string, fill func(io.Writer) error) error {
	if path == standardStream {
		protectOutput(a)
		return fill(a.IO.Out)
	}
	return ownerfile.CreateWith(path, func(f *os.File) error { return fill(f) })
}

// protectOutput sets mode 0600 if standard output is a file. The shell usually creates
// one that everyone can read, which verify and restore refuse.
func protectOutput(a *command.Invocation) {
	out := a.IO.Out
	if watched, ok := out.(*command.WatchedWriter); ok {
		out = watched.W
	}
	f, ok := out.(*os.File)
	if !ok {
		return
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() || info.Mode().Perm()&0o077 == 0 {
		return
	}
	if err := f.Chmod(0o600); err != nil {
		a.Warn("other users may be able to read the backup; run chmod 600 on it: %v", err)
	}
}

// runRelayBackup gets a backup from the running relay. If none is running, it opens
// the store itself.
func runRelayBackup(ctx context.Context, a *command.Invocation, t *adminTarget, path string) (b relayadmin.Backup, err error) {
	defer a.StartProgress("backing up the store").Stop()
	if path != standardStream {
		ownerfile.RemoveAbandoned(filepath.Dir(path))
	}
	stopped := false
	err = t.admin(a, func(r *relayadmin.Client) error {
		if err := awaitReady(ctx, a, r); err != nil {
			stopped = isStopped(err)
			return err
		}
		b, err = backupRunning(ctx, a, r, path)
		return err
	})
	if !stopped {
		return b, err
	}
	if _, _, other := otherOwner(t.data); !other && path != standardStream {
		return backupStopped(ctx, a, t, path, path)
	}
	err = saveBackup(a, path, func(w io.Writer) error {
		return asOwnerOf(t.data, func() error {
			return withScratch(t.data, "relay.backup", func(scratch string) error {
				if b, err = backupStopped(ctx, a, t, scratch, path); err != nil {
					return err
				}
				return copyFile(w, scratch)
			})
		})
	})
	return b, err
}

func backupRunning(ctx context.Context, a *command.Invocation, r *relayadmin.Client, path string) (b relayadmin.Backup, err error) {
	outdated := false
	err = saveBackup(a, path, func(w io.Writer) error {
		b, err = r.Snapshot(ctx, path, w)
		if outdated = errors.Is(err, relayadmin.ErrOutdated); outdated {
			b, err = backupOutdated(ctx, r, w)
			b.Path = path
		}
		return apperr.DefaultHint(err, "read the relay's log, and check the free space for its data and for the backup")
	})
	if err == nil && b.Whole && !outdated {
		if err := r.RecordBackup(ctx); err != nil {
			a.Warn("the backup is saved, but the relay's metrics do not show it: %v", err)
		}
	}
	return b, err
}

// backupOutdated backs up a relay that cannot stream, as before its restart in an
// upgrade. That relay writes the file to its data folder.
func backupOutdated(ctx context.Context, r *relayadmin.Client, w io.Writer) (b relayadmin.Backup, err error) {
	status, err := r.Status(ctx)
	if err != nil {
		return b, err
	}
	err = asOwnerOf(status.Data, func() error {
		return withScratch(status.Data, "relay.backup", func(scratch string) error {
			if b, err = r.Backup(ctx, scratch); err != nil {
				return err
			}
			return copyFile(w, scratch)
		})
	})
	return b, err
}

// backupStopped writes a backup of a stopped relay to file. path is its final place.
func backupStopped(ctx context.Context, a *command.Invocation, t *adminTarget, file, path string) (relayadmin.Backup, error) {
	b, err := backupStore(ctx, a, t, file, path)
	if err == nil {
		b, err = relaydb.AddTLSKey(ctx, b, file, t.data)
	}
	return relayadmin.Backup{Report: relayadmin.NewReport(b.Report), Path: path, SHA256: b.SHA256, Size: b.Size}, err
}

// backupStore opens either kind of store and copies it to file.
func backupStore(ctx context.Context, a *command.Invocation, t *adminTarget, file, path string) (b relaydb.Backup, err error) {
	if configured, err := t.withDatabase(ctx, a, func(db *relaysvc.OfflineDatabase) (err error) {
		if b, err = db.Backup(ctx, file); err != nil {
			return err
		}
		return t.recordShared(a.Now(), "backup", path)
	}); configured {
		return b, err
	}
	if err := t.needStore(); err != nil {
		return b, err
	}
	now := a.Now()
	if relaydb.ReadOnly(t.db()) {
		if b, err = relaydb.BackupFile(ctx, t.db(), file, now); err == nil {
			a.Warn("%s is read-only, so this backup is not recorded in its audit.log", t.data)
			warnUnguarded(a, b.Report)
		}
		return b, hintUnfinished(err, t.data)
	}
	db, err := relaydb.Open(ctx, t.db(), now)
	if err != nil {
		return b, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	err = t.record(now, "backup", path, func() (err error) {
		b, err = db.Backup(ctx, file, now)
		return err
	})
	return b, err
}

// withScratch calls use with the path of a new file, and then deletes it. The file is
// in the data folder if that is writable, because /tmp may be small. If the command is
// killed, the relay's next start deletes it.
func withScratch(data, name string, use func(path string) error) error {
	dir, err := os.MkdirTemp(data, ".ace-snapshot-")
	if err != nil {
		if dir, err = os.MkdirTemp("", "ace-snapshot-"); err != nil {
			return fault.Wrap(fault.StorageFailed, err)
		}
	}
	defer os.RemoveAll(dir)
	return use(filepath.Join(dir, name))
}

// copyFile writes a file to w. It refuses another user's file, to which the service's
// user could have linked.
func copyFile(w io.Writer, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
		return fault.New(fault.StorageFailed, "%s belongs to another user", path)
	}
	_, err = io.Copy(w, f)
	return fault.Wrap(fault.StorageFailed, err)
}
