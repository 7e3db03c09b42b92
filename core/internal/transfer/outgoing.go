package transfer

// The states of an outgoing file. They are stored.
const (
	Open       = "open"       // some parts are neither confirmed nor at a relay
	Posted     = "posted"     // all parts are; the outbox sends the message
	Expired    = "expired"    // the message has expired, and the owner may retry it
	Cancelling = "cancelling" // the sender has stopped and has not told the recipient yet
	Ended      = "ended"
)

// Event is something that happens to an outgoing file.
type Event int

// The events.
const (
	AllPosted Event = iota // a route has accepted the last unsent part
	PartsLost              // parts were lost on the way and must be sent again
	Settled                // the message has an outcome, and the recipient needs no notice
	Stopped                // it was abandoned or deleted after the recipient may have seen it
	Notified               // the cancellation was posted, or is no longer worth sending
	TimedOut               // the message has expired
	Retried                // the owner has queued the expired message again
)

// Next returns the state of an outgoing file after an event. An event that does not
// apply to the state changes nothing.
func Next(state string, e Event) string {
	switch {
	case Active(state) && e == AllPosted:
		return Posted
	case Active(state) && e == PartsLost, state == Expired && e == Retried:
		return Open
	case Active(state) && e == TimedOut:
		return Expired
	case HasCopy(state) && e == Stopped:
		return Cancelling
	case e == Settled, state == Cancelling && e == Notified:
		return Ended
	}
	return state
}

// Active reports whether a file in this state is being sent.
func Active(state string) bool { return state == Open || state == Posted }

// HasCopy reports whether a file in this state still needs its content.
func HasCopy(state string) bool { return Active(state) || state == Expired }

// OutlivesMessage reports whether a file in this state stays when its message is deleted.
// It does while the recipient has to be told.
func OutlivesMessage(state string) bool { return state == Cancelling }
