package diagnosis

import "slices"

// Reason is one fact that affects delivery in one direction. core.Reason documents the fields.
type Reason struct {
	Code    Code
	Stops   bool
	At      int64
	Count   int
	Detail  string
	Thread  string
	Rule    int
	Relay   string
	Types   []string
	Finding *Finding
}

// Code identifies the kind of a [Reason].
type Code string

// Reason codes. Package core exports and documents each with the prefix Why.
const (
	OwnKeyEnded       Code = "own_key_ended"
	Blocked           Code = "blocked"
	KeysReplaced      Code = "keys_replaced"
	ClockRefused      Code = "clock_refused"
	LookupFailed      Code = "lookup_failed"
	NeverLookedUp     Code = "never_looked_up"
	PeerKeyEnded      Code = "peer_key_ended"
	DescriptorStale   Code = "descriptor_stale"
	DescriptorDue     Code = "descriptor_due"
	MoveUntold        Code = "move_untold"
	PermitHeld        Code = "permit_held"
	PermitMissing     Code = "permit_missing"
	PermitEnded       Code = "permit_ended"
	PermitAhead       Code = "permit_ahead"
	PermitVoid        Code = "permit_void"
	ReceiptsDropped   Code = "receipts_dropped"
	RequestSent       Code = "request_sent"
	RequestUnsent     Code = "request_unsent"
	LogTooLong        Code = "log_too_long"
	CardOpen          Code = "card_open"
	CardClosed        Code = "card_closed"
	CardUnknown       Code = "card_unknown"
	MessagesWaiting   Code = "messages_waiting"
	AttemptFailed     Code = "attempt_failed"
	PermitNewer       Code = "permit_newer"
	ThreadBusy        Code = "thread_busy"
	NotPublished      Code = "not_published"
	BlockUnconfirmed  Code = "block_unconfirmed"
	BlockSuperseded   Code = "block_superseded"
	PermitIssued      Code = "permit_issued"
	PermitDue         Code = "permit_due"
	PermitOutstanding Code = "permit_outstanding"
	RequestWaiting    Code = "request_waiting"
	OpenToRequests    Code = "open_to_requests"
	ClosedToStrangers Code = "closed_to_strangers"
	RelayState        Code = "relay_state"
	Neighbours        Code = "neighbours"
	ReceiptRefused    Code = "receipt_refused"
	FilesRefused      Code = "files_refused"
	BodyLimit         Code = "body_limit"
	PolicyAsks        Code = "policy_asks"
	PolicyDenies      Code = "policy_denies"
	PolicyUnclear     Code = "policy_unclear"
)

// Passes reports whether none of the reasons stops delivery.
func Passes(reasons []Reason) bool {
	return !slices.ContainsFunc(reasons, func(r Reason) bool { return r.Stops })
}
