package store

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"

	"github.com/ace-toolkit/ace/core/fault"
)

//go:embed schema.sql migrations
var sources embed.FS

// migrations lists the files that upgrade the schema by one version each, in the
// order of their numbers. A released file never changes.
var migrations, _ = fs.Glob(sources, "migrations/*.sql") // the pattern is valid

// snapshotVersion is the version that schema.sql creates. A new store starts there,
// because each ALTER TABLE of the earlier migrations parses the whole schema.
const snapshotVersion = 57

// rewrites holds the migration steps that SQL cannot express, by file name.
var rewrites = map[string]func(*Tx) error{
	"migrations/05_sealed.sql":  (*Tx).sealRows,
	"migrations/15_history.sql": (*Tx).normaliseNames,

	"migrations/41_post_records.sql": (*Tx).identifyPosts,
}

// ErrNewer reports a store, or a copy of one, with a schema that only a newer
// release supports. Retrying does not help.
var ErrNewer = errors.New("it was written by a newer release of ace")

// migrate upgrades the store to the newest schema version. It refuses a store of
// a newer release, whose invariants this release might break.
func (s *Store) migrate(ctx context.Context) error {
	return s.Update(ctx, func(tx *Tx) error {
		var version int
		if _, err := tx.get("PRAGMA user_version", nil, &version); err != nil {
			return err
		}
		if version > len(migrations) {
			return newer("the store", version)
		}
		if version == 0 {
			version = snapshotVersion
			if err := tx.apply("schema.sql", version); err != nil {
				return err
			}
		}
		for ; version < len(migrations); version++ {
			if err := tx.apply(migrations[version], version+1); err != nil {
				return err
			}
			rewrite := rewrites[migrations[version]]
			if rewrite == nil {
				continue
			}
			if err := rewrite(tx); err != nil {
				return err
			}
		}
		return nil
	})
}

func newer(what string, version int) error {
	return fault.Wrapf(fault.StorageFailed, ErrNewer, "%s has schema version %d, but this release supports up to %d", what, version, len(migrations))
}

// apply runs a file that leaves the store at the given schema version.
func (tx *Tx) apply(name string, version int) error {
	source, err := sources.ReadFile(name)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	if err := tx.script(string(source)); err != nil {
		return err
	}
	return tx.script(fmt.Sprintf("PRAGMA user_version = %d", version))
}
