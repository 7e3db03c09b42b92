package relayadmin

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"sync"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
)

// AuditLog is the append-only record of the operator's actions. Its file has
// mode 0600 and one JSON object per line.
type AuditLog struct {
	mu   sync.Mutex
	file *os.File // guarded by mu
	next int64    // number of the next action of this process; guarded by mu
}

// auditLine is one line of the log. Each action writes a start line and an
// outcome line with the same pid and number. A missing outcome means that the
// action was interrupted.
type auditLine struct {
	At     int64  `json:"at"`
	PID    int    `json:"pid"`
	Number int64  `json:"number"`
	Action string `json:"action"`
	Target string `json:"target,omitempty"`
	// Request is the request body, for actions that have parameters.
	Request json.RawMessage `json:"request,omitempty"`
	Outcome string          `json:"outcome"` // "begun", "done" or a code
}

// OpenAuditLog opens the log at path for appending, and creates it if necessary.
// Code: storage_failed, also for a file that other users can read.
func OpenAuditLog(path string) (*AuditLog, error) {
	if err := ownerfile.CheckFile(path); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	if err := errors.Join(endLine(f), ownerfile.SyncDir(filepath.Dir(path))); err != nil {
		return nil, fault.Wrap(fault.StorageFailed, errors.Join(err, f.Close()))
	}
	return &AuditLog{file: f}, nil
}

// endLine terminates a truncated last line.
func endLine(f *os.File) error {
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return err
	}
	last := make([]byte, 1)
	if _, err := f.ReadAt(last, info.Size()-1); err != nil || last[0] == '\n' {
		return err
	}
	_, err = f.Write([]byte{'\n'})
	return err
}

// Close closes the file.
func (l *AuditLog) Close() error { return fault.Wrap(fault.StorageFailed, l.file.Close()) }

// Record logs the start of an action, runs act and logs its outcome. If the
// start cannot be logged, act does not run. Codes: storage_failed and those of
// act.
func (l *AuditLog) Record(at int64, action, target string, act func() error) error {
	return l.record(auditLine{At: at, Action: action, Target: target}, act)
}

func (l *AuditLog) record(line auditLine, act func() error) error {
	l.mu.Lock()
	l.next++
	line.PID, line.Number, line.Outcome = os.Getpid(), l.next, "begun"
	err := l.append(line)
	l.mu.Unlock()
	if err != nil {
		return err
	}
	result := act()
	line.Outcome = "done"
	if result != nil {
		line.Outcome = string(fault.CodeOf(result))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.append(line); err != nil && result == nil {
		return err
	}
	return result
}

// append writes one line durably. The caller holds mu.
func (l *AuditLog) append(line auditLine) error {
	text, err := json.Marshal(line)
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	if _, err := l.file.Write(append(text, '\n')); err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return fault.Wrap(fault.StorageFailed, l.file.Sync())
}
