package custody

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
)

// Selection names the records to erase. The zero value selects everything.
type Selection struct {
	Depositor string // only this depositor's records
	Expired   bool   // only records whose hold has ended
	// Record selects only the record with this full ID. An older node refuses the member.
	Record string `json:",omitempty"`
}

// Erased is the result of an erase.
type Erased struct {
	Entries       int      `json:"erased"`
	Bytes         int64    `json:"bytes"`
	Depositors    int      `json:"depositors"` // 0 if the records were not opened
	CountersReset bool     `json:"counters_reset"`
	Remaining     []string `json:"remaining"` // after a failure, the files or record IDs still on disk
}

// Select returns the records that [Store.Erase] would erase.
func (s *Store) Select(sel Selection, nowMS int64) []Record {
	s.lock()
	defer s.mu.Unlock()
	return copies(s.selected(sel, nowMS))
}

func (s *Store) selected(sel Selection, nowMS int64) []*Record {
	return slices.DeleteFunc(slices.Clone(s.records), func(r *Record) bool {
		otherRecord := sel.Record != "" && r.ID != sel.Record
		otherDepositor := sel.Depositor != "" && r.Depositor != sel.Depositor
		stillHeld := sel.Expired && !r.Expired(s.cfg.HoldMS, nowMS)
		return otherRecord || otherDepositor || stillHeld
	})
}

// Erase deletes the selected records and overwrites their bytes (custody#erase).
// Erasing everything also removes the files and resets the counters. Even after an
// error the records are never sent again by this process, although a frame that is
// being written to a link may complete. Code: storage_failed.
func (s *Store) Erase(sel Selection, nowMS int64) (Erased, error) {
	s.lock()
	defer s.mu.Unlock()
	if sel == (Selection{}) {
		return s.eraseAll(nowMS)
	}
	records := s.selected(sel, nowMS)
	s.drop(records)
	err := s.purge()
	result := erased(usageOf(records))
	for _, r := range s.dropped {
		result.Remaining = append(result.Remaining, r.ID)
	}
	if err != nil && len(result.Remaining) == 0 {
		result.Remaining = []string{s.path + "-wal"}
	}
	return result, err
}

func (s *Store) eraseAll(nowMS int64) (Erased, error) {
	result := erased(usageOf(s.records))
	result.Entries += len(s.corrupt)
	s.forget()
	s.counters, result.CountersReset = newCounters(nowMS), true
	err := removeFiles(s.path, &result)
	return result, err
}

// EraseFiles overwrites and removes the store at path. It needs no key and works
// on a damaged store. A process that has the store open empties its index before
// it next stores or sends a frame. Code: storage_failed.
func EraseFiles(path string) (Erased, error) {
	usage, _ := Measure(path) // a store that cannot be counted is erased too
	result := erased(usage)
	err := removeFiles(path, &result)
	return result, err
}

func erased(u Usage) Erased {
	return Erased{Entries: u.Entries, Bytes: u.Bytes, Depositors: u.Depositors, Remaining: []string{}}
}

// removeFiles tries every file and lists those that are left in result.
func removeFiles(path string, result *Erased) error {
	names := slices.DeleteFunc(fileNames(path), func(name string) bool { return !exists(name) })
	if len(names) == 0 {
		return nil
	}
	var errs []error
	for _, name := range names {
		if err := ownerfile.Erase(name); err != nil {
			errs, result.Remaining = append(errs, err), append(result.Remaining, name)
		}
	}
	errs = append(errs, ownerfile.SyncDir(filepath.Dir(path)))
	return fault.Wrap(fault.StorageFailed, errors.Join(errs...))
}
