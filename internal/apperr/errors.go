package apperr

import (
	"errors"
	"fmt"
	"strings"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/termtext"
	"github.com/ace-toolkit/ace/keystore"
)

// Hinted is an error with the next step to take.
type Hinted struct {
	err  error
	Hint string
}

func (e *Hinted) Error() string { return e.err.Error() }

func (e *Hinted) Unwrap() error { return e.err }

// Hintf adds the next step to an error. It returns nil for a nil err.
func Hintf(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return &Hinted{err, fmt.Sprintf(format, args...)}
}

// WithHint is hintf for an error that may have a better hint already.
func WithHint(err error, format string, args ...any) error {
	var h *Hinted
	if errors.As(err, &h) {
		return err
	}
	return Hintf(err, format, args...)
}

// Report is the JSON form of an error.
type Report struct {
	Code       string        `json:"code"`
	Category   string        `json:"category"`
	Retryable  bool          `json:"retryable"`
	Exit       int           `json:"exit"`
	Message    string        `json:"message"`
	Hint       string        `json:"hint,omitempty"`
	Relay      *relayReport  `json:"relay,omitempty"`
	RetryAfter *int64        `json:"retry_after_s"`
	RemoteCode *string       `json:"remote_code"`
	Reason     string        `json:"reason,omitempty"` // of this host
	Holder     *fault.Holder `json:"holder,omitempty"`
	Command    string        `json:"command,omitempty"`
	ReportID   string        `json:"report_id,omitempty"`
}

type relayReport struct {
	Status int    `json:"status"`
	Error  string `json:"error,omitempty"`
}

// NewReport describes an error of a command.
func NewReport(err error, command string) Report {
	r := Report{Exit: ExitOf(err), Message: termtext.Line(strings.ReplaceAll(err.Error(), "\n", "; ")), Command: command}
	var s *StatusError
	switch code := fault.CodeOf(err); {
	case code != "":
		r.Code, r.Category, r.Retryable = string(code), string(code.Category()), code.Retryable()
	case errors.As(err, &s):
		r.Code, r.Category, r.Retryable = s.Code, string(s.category()), s.Code != CodeDeclined
	default:
		r.Code, r.Category, r.Retryable, r.ReportID = CodeInternal, string(fault.Local), true, suite.NewMessageID()[:8]
	}
	var e *fault.Error
	if errors.As(err, &e) {
		r.Holder = e.Holder
		if e.Status != 0 {
			r.Relay = &relayReport{Status: e.Status, Error: termtext.Line(e.Remote)}
		} else if e.Remote != "" {
			remote := termtext.Line(e.Remote)
			r.RemoteCode = &remote
		}
		if e.RetryAfter > 0 {
			r.RetryAfter = &e.RetryAfter
		}
	}
	// Of a local failure the code says that it may pass (06#error-codes).
	if errors.Is(err, store.ErrNewer) {
		r.Retryable = false
	}
	r.Reason = reasonOf(err)
	r.Hint = HintFor(err, r)
	return r
}

// SetClock is the next step where a clock is wrong.
const SetClock = "set the clock of this machine: ace doctor says how far it is from that of the relay"

// HintFor returns the next step: the one the error comes with, or what helps
// with the code that the other side stated, or with our own.
func HintFor(err error, r Report) string {
	var h *Hinted
	if errors.As(err, &h) {
		return h.Hint
	}
	if errors.Is(err, keystore.ErrReplaced) {
		return "run the command again: it then signs with the new key"
	}
	if errors.Is(err, kel.ErrDelegationEnded) {
		return "see whether the clock is right; then ace identity delegate makes a new signing key"
	}
	if errors.Is(err, delivery.ErrClockBehind) {
		return SetClock
	}
	if errors.Is(err, keystore.ErrUnsettled) {
		return "ace publish compares it; without its relay, ace identity recover takes the identity back with the next root"
	}
	if errors.Is(err, keystore.ErrLogChanged) {
		return "nothing was done here: see what another process did with ace identity log, then run it again"
	}
	if errors.Is(err, store.ErrNewer) {
		return "update ace here, or use the one that has written it: no other way opens it, and running the command again changes nothing"
	}
	if errors.Is(err, store.ErrGone) {
		return "nothing was receipted since: start again, which goes on with the store that is there now, or with a new one"
	}
	if errors.Is(err, keystore.ErrNoBackup) {
		return "name the file that ace identity backup create has written; a descriptor or a log is checked with ace descriptor verify and ace kel verify"
	}
	if errors.Is(err, core.ErrWithdrawn) {
		return "ace publish registers it again"
	}
	if r.Holder != nil && r.Holder.PID > 0 {
		return fmt.Sprintf("wait for that process, or end it in good order: kill %d", r.Holder.PID)
	}
	if r.Exit == ExitUsage {
		return "" // the message says it all
	}
	code := r.Code
	switch {
	case r.Relay != nil:
		code = r.Relay.Error
	case r.RemoteCode != nil:
		code = *r.RemoteCode
	}
	e, ok := ExplanationOf(code)
	if !ok {
		e, _ = ExplanationOf(r.Code)
	}
	return e.Do
}

// reasonOf returns the reason of this host for an error, "" for none.
func reasonOf(err error) string {
	var denied *policy.Denied
	if errors.As(err, &denied) {
		return ReasonDeniedByPolicy
	}
	return ""
}

// ReasonDeniedByPolicy is the reason for what the policy neither sends nor shows.
const ReasonDeniedByPolicy = "denied_by_policy"

// RemoteIs reports whether a relay stated that code.
func RemoteIs(err error, code fault.Code) bool {
	var f *fault.Error
	return errors.As(err, &f) && f.Remote == string(code)
}
