package apperr

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/policy"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/text/advice"
	"github.com/ace-toolkit/ace/internal/text/redact"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
	"github.com/ace-toolkit/ace/keystore"
)

// Hinted is an error with the next step to take.
type Hinted struct {
	err  error
	Hint string
	// Advice is Hint as data, or nil for a plain hint.
	Advice *advice.Advice
	// Typed is a word that names nothing, and Meant has the words that can replace it.
	Typed string
	Meant []string
}

func (e *Hinted) Error() string { return e.err.Error() }

func (e *Hinted) Unwrap() error { return e.err }

// SetHint gives an error its next step, and replaces an earlier one. It returns nil for a nil err.
func SetHint(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return &Hinted{err: err, Hint: fmt.Sprintf(format, args...)}
}

// Suggest gives an error the hint that the user may have meant other words than typed. A command
// adds the corrected command line. Suggest returns err unchanged if there are no such words.
func Suggest(err error, typed string, meant []string) error {
	if err == nil || len(meant) == 0 {
		return err
	}
	return &Hinted{err: err, Hint: "did you mean " + strings.Join(meant, " or ") + "?", Typed: typed, Meant: meant}
}

// Suggestions returns the words that [Suggest] has put into the hint of err.
func Suggestions(err error) (typed string, meant []string) {
	if hinted, ok := errors.AsType[*Hinted](err); ok {
		return hinted.Typed, hinted.Meant
	}
	return "", nil
}

// Advise is [SetHint] for advice, which another front end can render again for its own reader.
func Advise(err error, reader advice.Reader, next advice.Advice) error {
	if err == nil {
		return nil
	}
	return &Hinted{err: err, Hint: reader.Render(next), Advice: &next}
}

// DefaultHint is like [SetHint] but keeps an existing hint.
func DefaultHint(err error, format string, args ...any) error {
	var h *Hinted
	if errors.As(err, &h) {
		return err
	}
	return SetHint(err, format, args...)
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
	Reason     string        `json:"reason,omitempty"` // local detail, not a protocol code
	Holder     *fault.Holder `json:"holder,omitempty"`
	Command    string        `json:"command,omitempty"`
	ReportID   string        `json:"report_id,omitempty"`
}

type relayReport struct {
	Status int    `json:"status"`
	Error  string `json:"error,omitempty"`
}

// NewReport describes an error of a command, without the secrets of links and codes.
func NewReport(err error, command string) Report {
	r := Report{Exit: ExitOf(err), Message: termtext.Line(strings.ReplaceAll(redact.Text(err.Error()), "\n", "; ")), Command: command}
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
	// Local codes are retryable (06#error-codes), but a retry cannot fix this cause.
	if errors.Is(err, store.ErrNewer) {
		r.Retryable = false
	}
	r.Reason = reasonOf(err)
	r.Hint = redact.Text(HintFor(err, r))
	return r
}

// SetClock is the hint for a wrong clock.
const SetClock = "set the clock of this machine; to see how far it is from the relay's clock: ace doctor"

// causeHints are the hints for causes that are more specific than their code.
var causeHints = []struct {
	cause error
	hint  string
}{
	{keystore.ErrReplaced, "run the command again to sign with the new key"},
	{delivery.ErrChangesPolicy, "ask the owner, who can do this in a terminal of their own"},
	{delivery.ErrClockBehind, SetClock},
	{delivery.ErrOtherContent, "nothing was queued; give a new message a new request ID, or repeat the first message unchanged to get its result"},
	{keystore.ErrUnsettled, "run ace publish to check the identity against its relay; if the relay is gone, run ace identity recover with the recovery key"},
	{keystore.ErrLogChanged, "this command changed nothing; check what the other process did with ace identity log, then try again"},
	{store.ErrNewer, "update ace, or use the version that wrote this store; this version cannot open it"},
	{store.ErrGone, "restart the command to use the current store or create a new one; no message was acknowledged in the meantime"},
	{keystore.ErrNoBackup, "use a file from ace identity backup create; check other documents with ace descriptor verify or ace kel verify"},
	{syscall.ENOSPC, "free some disk space, then try again"},
	{syscall.EROFS, "the file system is read-only; use a writable folder"},
	{syscall.EACCES, "check the owner and permissions of the path"},
	{syscall.ENOENT, "check that the path is correct and that its folder exists"},
}

// StepFor returns the step for an error that a command of the identity ends.
func StepFor(err error) (step advice.Step, ok bool) {
	switch {
	case errors.Is(err, kel.ErrDelegationEnded):
		return advice.You.Must("if the clock is correct, create a new signing key", "identity", "delegate"), true
	case errors.Is(err, core.ErrWithdrawn):
		return advice.You.Must("register the identity again", "publish"), true
	}
	return step, false
}

// relayHints replace a code's general advice when a relay returns the code, because
// it then refers to our request and not to a peer's document.
var relayHints = map[fault.Code]string{
	fault.InvalidSignature: "requests are signed for the relay's exact address; check that your relay URL matches its public URL. If it does, check whether your keys were replaced: ace doctor",
	fault.KELConflict:      keysReplaced,
	relayapi.StaleSeq:      keysReplaced,
}

const keysReplaced = "your keys were replaced on another machine. If that was you, use that machine. If not, run ace identity recover"

// holderHint returns the next step if another process holds a lock.
func holderHint(h fault.Holder) string {
	return fmt.Sprintf("wait for that process, or stop it: kill %d", h.PID)
}

// HintFor returns the most specific next step for an error: its own hint, the hint
// for its cause, or the advice for the remote or local code.
func HintFor(err error, r Report) string {
	h, hinted := errors.AsType[*Hinted](err)
	switch network := cmp.Or(NetworkHint(err), AddressHint(err)); {
	case hinted && network != "":
		return network + "; " + h.Hint
	case hinted:
		return h.Hint
	case network != "":
		return network
	}
	for _, c := range causeHints {
		if errors.Is(err, c.cause) {
			return c.hint
		}
	}
	if step, ok := StepFor(err); ok {
		return advice.New("", step).String()
	}
	if errors.As(err, new(userinput.JSONSyntaxError)) {
		return "correct the JSON; if you did not write it, get a complete copy"
	}
	if r.Holder != nil && r.Holder.PID > 0 {
		return holderHint(*r.Holder)
	}
	if r.Exit == ExitUsage {
		return "" // the message already names the mistake
	}
	code := r.Code
	switch {
	case r.Relay != nil:
		code = r.Relay.Error
		if hint, ok := relayHints[fault.Code(code)]; ok {
			return hint
		}
	case r.RemoteCode != nil:
		code = *r.RemoteCode
	}
	e, ok := ExplanationOf(code)
	if !ok {
		e, _ = ExplanationOf(r.Code)
	}
	return e.Do
}

// reasonOf returns the local reason for an error, or "".
func reasonOf(err error) string {
	var denied *policy.Denied
	if errors.As(err, &denied) {
		return ReasonDeniedByPolicy
	}
	return ""
}

// ReasonDeniedByPolicy is the reason for a message that the local policy denies.
const ReasonDeniedByPolicy = "denied_by_policy"

// RemoteIs reports whether a relay stated that code.
func RemoteIs(err error, code fault.Code) bool {
	var f *fault.Error
	return errors.As(err, &f) && f.Remote == string(code)
}
