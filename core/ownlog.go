package core

import (
	"context"

	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/internal/presence"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/wire"
)

// OwnRecord holds the documents that a relay serves for the caller's own
// identity. Use it to recover after data loss or to detect changes by another
// installation.
type OwnRecord struct {
	Log *kel.State // nil when the relay serves nothing
	// Descriptor and Card are nil if they are missing or invalid.
	Descriptor *descriptor.PublishedAgent
	Card       *descriptor.CardBundle
}

// LookupOwn anonymously fetches an identity's documents from a relay. If they
// carry different logs, it returns the one that supersedes the other. The log is
// verified at time now, but only the owner can tell whether its events are
// authorized.
//
// Codes: invalid_argument, invalid_kel, invalid_signature, kel_conflict if the
// log belongs to another identity, and the relay codes (07#client-rules).
func LookupOwn(ctx context.Context, relay, aceID string, urls wire.URLPolicy, now int64) (OwnRecord, error) {
	return Network{}.LookupOwn(ctx, relay, aceID, urls, now)
}

// LookupOwn is the function [LookupOwn] over this network.
func (n Network) LookupOwn(ctx context.Context, relay, aceID string, urls wire.URLPolicy, now int64) (OwnRecord, error) {
	client := n.anonymousClient(relay, urls)
	defer client.Close()
	own, err := presence.LookupOwn(ctx, client, relay, aceID, urls, now)
	return OwnRecord(own), err
}

// LookupOwn calls [LookupOwn] with each of the endpoint's relays, and returns the record
// whose log supersedes the others, with its relay. One relay that responds is enough.
func (e *Endpoint) LookupOwn(ctx context.Context) (own OwnRecord, relay string, err error) {
	found, relay, err := e.presence.LookupOwn(ctx)
	return OwnRecord(found), relay, err
}

// LogAtRelay is the result of comparing a local log with a relay's copy.
type LogAtRelay string

// Results of [CompareLog]. In each case the identity may continue to sign.
const (
	LogSame    = LogAtRelay(presence.LogSame)    // both end with the same event
	LogBehind  = LogAtRelay(presence.LogBehind)  // the local log extends or supersedes the relay's
	LogUnknown = LogAtRelay(presence.LogUnknown) // the relay has no documents for the identity
)

// CompareLog compares log with the copy that [LookupOwn] fetches from a relay.
// After restoring a backup, call it before signing anything: another
// installation may have appended events (01#rotation-and-recovery).
//
// Codes: kel_conflict if the relay has events that log lacks, and those of
// LookupOwn.
func CompareLog(ctx context.Context, relay string, log *kel.State, urls wire.URLPolicy, now int64) (LogAtRelay, error) {
	return Network{}.CompareLog(ctx, relay, log, urls, now)
}

// CompareLog is the function [CompareLog] over this network.
func (n Network) CompareLog(ctx context.Context, relay string, log *kel.State, urls wire.URLPolicy, now int64) (LogAtRelay, error) {
	client := n.anonymousClient(relay, urls)
	defer client.Close()
	found, err := presence.CompareLog(ctx, client, relay, log, urls, now)
	return LogAtRelay(found), err
}

// CompareLog calls [CompareLog] with the endpoint's log and each of its relays. A
// conflict at any relay is reported. Otherwise the first relay that has a log decides,
// and one that responds is enough.
func (e *Endpoint) CompareLog(ctx context.Context) (LogAtRelay, error) {
	found, err := e.presence.CompareLog(ctx)
	return LogAtRelay(found), err
}

// KeyAtRelay checks that the identity's relays know no other current signing key for
// it. One of several relays is enough. It requests one inbox entry, which the relay serves only to the
// newest key. That works even between a registration and the next descriptor,
// when the relay has the log but does not serve it.
//
// Codes: kel_conflict if the relay knows a different or later key;
// identity_unavailable, with the remote code stale_timestamp, if the relay
// refuses the local clock; and the relay codes (07#client-rules) if it does not
// respond.
func (e *Endpoint) KeyAtRelay(ctx context.Context) error {
	return e.presence.KeyAtRelay(ctx)
}

// KeysReplaced reports whether a relay knows newer keys for this identity,
// because another installation has renewed or recovered it. It makes one request,
// and two more if the relay refuses the signing key. If the relay gives no clear
// answer, the result is false.
func (e *Endpoint) KeysReplaced(ctx context.Context) bool {
	return e.presence.KeysReplaced(ctx)
}
