package transfer

// The states of an outgoing file. They are stored.
const (
	Open       = "open"       // some parts are neither confirmed nor at a relay
	Posted     = "posted"     // all parts are; the outbox sends the message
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
	Stopped                // it was abandoned, deleted or expired after the recipient may have seen it
	Notified               // the cancellation was posted, or is no longer worth sending
)

// Next returns the state of an outgoing file after an event. An event that does not
// apply to the state changes nothing.
func Next(state string, e Event) string {
	switch {
	case Active(state):
		switch e {
		case AllPosted:
			return Posted
		case PartsLost:
			return Open
		case Settled:
			return Ended
		case Stopped:
			return Cancelling
		}
	case state == Cancelling && (e == Notified || e == Settled):
		return Ended
	}
	return state
}

// Active reports whether a file in this state still needs its content.
func Active(state string) bool { return state == Open || state == Posted }
