package apperr

import (
	"errors"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
)

// The exit statuses. The tens digit is the category of the failure, so that a
// script can act on the status divided by ten. Units inside a decade may be
// added, never changed.
const (
	ExitOK           = 0
	ExitBug          = 1
	ExitUsage        = 2
	ExitEmpty        = 3
	ExitDeclined     = 4
	ExitPermanent    = 10
	ExitNoPeer       = 11
	ExitNotAllowed   = 12
	ExitNotAuthentic = 13
	ExitRejected     = 14
	ExitUnknownEnd   = 15
	ExitAddress      = 16
	ExitTransient    = 20
	ExitTransientAt  = 21
	ExitDeadline     = 22
	ExitLocal        = 30
	ExitHeld         = 31
	ExitNoIdentity   = 32
	ExitStorage      = 33
	ExitFull         = 34
	ExitThreadBusy   = 35
	ExitInterrupted  = 130
	ExitTerminated   = 143
)

// ExitStatus is one row of the table that help, manual pages and tests show.
type ExitStatus struct {
	Status  int
	Meaning string
	Codes   []fault.Code
}

// ExitTable lists every status with the codes that end in it.
func ExitTable() []ExitStatus {
	return []ExitStatus{
		{ExitOK, "did what was asked (send: durably queued; send --wait: delivered)", nil},
		{ExitBug, "a bug in ace; the report id says which run", nil},
		{ExitUsage, "wrong usage or configuration; nothing was attempted", nil},
		{ExitEmpty, "the answer is empty and --fail-empty was given", nil},
		{ExitDeclined, "a confirmation was declined, or was needed and nobody could be asked", nil},
		{ExitPermanent, "refused for good", []fault.Code{fault.InvalidPacket, fault.UnsupportedVersion, fault.WrongRecipient, fault.StaleTimestamp, fault.UnsupportedSchema, fault.InvalidBody, fault.DecryptionFailed, fault.UnknownPrekey, fault.ReplayHorizon, fault.RelayRejected, fault.InvalidArgument}},
		{ExitNoPeer, "no such peer", []fault.Code{fault.UnknownPeer}},
		{ExitNotAllowed, "not allowed", []fault.Code{fault.NotPermitted, fault.NotRegistered}},
		{ExitNotAuthentic, "not authentic: do not go on", []fault.Code{fault.InvalidSignature, fault.InvalidAuthorization, fault.InvalidKEL, fault.KELConflict, fault.StalePeerBinding, fault.StaleDescriptor}},
		{ExitRejected, "the peer rejected the message", []fault.Code{fault.DeliveryRejected}},
		{ExitUnknownEnd, "retrying ended; the outcome is unknown", []fault.Code{fault.Expired}},
		{ExitAddress, "the address policy refuses the relay", []fault.Code{fault.BlockedAddress}},
		{ExitTransient, "a passing failure; run it again later", []fault.Code{fault.RelayUnavailable, fault.RelayProtocolError, fault.FetchFailed}},
		{ExitTransientAt, "a passing failure with a time to wait (retry_after_s)", []fault.Code{relayapi.RateLimited, relayapi.RecipientInboxFull}},
		{ExitDeadline, "the deadline passed; the work is queued and goes on", nil},
		{ExitLocal, "a local failure", nil},
		{ExitHeld, "another process holds what this one needs", []fault.Code{fault.LockBusy}},
		{ExitNoIdentity, "no identity, or it does not open", []fault.Code{fault.IdentityUnavailable}},
		{ExitStorage, "the disk or a file on it failed", []fault.Code{fault.StorageFailed}},
		{ExitFull, "no room for more", []fault.Code{fault.ReceiverCapacity}},
		{ExitThreadBusy, "a message on the thread is still under way", []fault.Code{fault.ThreadBusy}},
		{ExitInterrupted, "interrupted (SIGINT) before the end", nil},
		{ExitTerminated, "terminated (SIGTERM) before the end", nil},
	}
}

// The codes of failures that no protocol code names.
const (
	CodeInternal    = "internal"
	CodeDeadline    = "deadline"
	CodeInterrupted = "interrupted"
	CodeDeclined    = "declined"
	CodeEmpty       = "empty"
	CodeUnwell      = "unwell"
)

// StatusError is an error that decides the exit status by itself, and the code
// where the cause has none.
type StatusError struct {
	Status int
	Code   string
	Err    error
}

func (e *StatusError) Error() string { return e.Err.Error() }

func (e *StatusError) Unwrap() error { return e.Err }

// category is that of the tens digit of the status; where the status has none, it
// is something on this machine.
func (e *StatusError) category() fault.Category {
	switch e.Status / 10 {
	case ExitPermanent / 10:
		return fault.Permanent
	case ExitTransient / 10:
		return fault.Transient
	}
	return fault.Local
}

// Usagef is an error of the command line or the configuration.
func Usagef(format string, args ...any) error {
	return &StatusError{ExitUsage, "", fault.New(fault.InvalidArgument, format, args...)}
}

// ExitOf returns the exit status of an error.
func ExitOf(err error) int {
	if err == nil {
		return ExitOK
	}
	var s *StatusError
	if errors.As(err, &s) {
		return s.Status
	}
	var e *fault.Error
	if errors.As(err, &e) && e.Code.Category() == fault.Transient && e.RetryAfter > 0 {
		return ExitTransientAt
	}
	code := fault.CodeOf(err)
	if code == "" {
		return ExitBug
	}
	for _, row := range ExitTable() {
		for _, c := range row.Codes {
			if c == code {
				return row.Status
			}
		}
	}
	return ExitPermanent // the codes of profile rules
}

// ErrDeadline is the end of --timeout while the work goes on.
var ErrDeadline = &StatusError{ExitDeadline, CodeDeadline, errors.New("the deadline passed")}

// HandlerFailed is the event of a run that failed, and the code with which --once
// ends for one.
const HandlerFailed = "handler_failed"

// Worse orders exit statuses: what is not authentic before what is refused,
// that before a failure of this machine, that before what may pass.
func Worse(a, b int) bool { return weight(a) > weight(b) }

func weight(status int) int {
	switch {
	case status == ExitOK:
		return 0
	case status == ExitNotAuthentic:
		return 5
	case status/10 == ExitPermanent/10:
		return 4
	case status/10 == ExitLocal/10:
		return 3
	case status/10 == ExitTransient/10:
		return 2
	}
	return 6
}
