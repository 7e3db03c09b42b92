package core

import "github.com/ace-toolkit/ace/core/store"

// Store returns the endpoint's store, for front ends that browse and file
// messages. The endpoint owns it: do not close it or change protocol state in it.
func (e *Endpoint) Store() *store.Store { return e.store }

// OutgoingState returns the state that [Outgoing] reports for a stored Outbox entry.
func OutgoingState(entry store.OutboxEntry) string { return stateOf(entry) }
