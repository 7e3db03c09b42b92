package sim

import (
	"fmt"

	"github.com/ace-toolkit/ace/core/store"
)

// ofHandlers cites the documentation of the guarantees to handlers.
const ofHandlers = "ace help listen"

// longestDelay is the longest time between two attempts at a message, in seconds.
const longestDelay = 300

var handlerRules = []rule{
	{"a message is marked after its handler has succeeded, or by its owner", ofHandlers, marksAreEarned},
	{"a mark that was answered stays", ofHandlers, marksStay},
	{"attempts are at messages that have come and are not handled", ofHandlers, attemptsHaveMessages},
	{"an attempt that began is counted", ofHandlers, attemptsCount},
	{"the messages of a sender are attempted in order", ofHandlers, attemptsInOrder},
	{"the delay after a failure is that of the schedule", ofHandlers, failuresWait},
}

func marksAreEarned(h *host, before, after *view) string {
	was := before.handled()
	for key := range after.handled() {
		if !was[key] && !h.handlers.worked[key] && !h.handlers.acked[key] {
			return key.id + " is marked"
		}
	}
	return ""
}

// marksStay checks that handled marks persist. messagesStay checks the messages
// themselves.
func marksStay(h *host, before, after *view) string {
	is := after.handled()
	for key := range before.handled() {
		if !is[key] && !h.handlers.unmarked[key] && after.message(key.from, key.id) {
			return key.id + " has lost its mark"
		}
	}
	for key := range h.handlers.marked {
		if !is[key] && !h.handlers.unmarked[key] {
			return key.id + " is not marked"
		}
	}
	return ""
}

func attemptsHaveMessages(_ *host, _, after *view) string {
	handled := after.handled()
	for key, row := range after.handlings {
		switch {
		case !after.message(key.from, key.id):
			return fmt.Sprintf("%s, which is not in the inbox, has %+v", key.id, row)
		case handled[key]:
			return fmt.Sprintf("%s, which is handled, has %+v", key.id, row)
		}
	}
	return ""
}

// attemptsCount checks that a granted attempt is counted even if the process
// dies. An attempt whose grant was not returned may be counted too.
func attemptsCount(h *host, before, after *view) string {
	handled := after.handled()
	for key := range after.messagesByKey() {
		was, is := before.handlings[key].Attempts, after.handlings[key].Attempts
		if handled[key] || h.handlers.unmarked[key] || before.handled()[key] {
			continue
		}
		if is < was+h.handlers.begun[key] || is > was+h.handlers.calls[key] {
			return fmt.Sprintf("%s had %d attempts and has %d, after %d more of which %d were granted", key.id, was, is, h.handlers.calls[key], h.handlers.begun[key])
		}
		if row := after.handlings[key]; row.Failures > row.Attempts {
			return fmt.Sprintf("%s has %d failures of %d attempts", key.id, row.Failures, row.Attempts)
		}
	}
	return ""
}

// attemptsInOrder checks that a message is attempted only when its sender's
// earlier messages are handled or given up. They stay so unless the owner
// unmarks them.
func attemptsInOrder(h *host, before, after *view) string {
	waits := map[string]string{} // oldest message still waiting, by sender
	for _, m := range after.messages {
		key := received{m.Peer, m.MessageID}
		if h.handlers.begun[key] > 0 && waits[m.Peer] != "" {
			return fmt.Sprintf("%s is attempted, and %s waits before it", m.MessageID, waits[m.Peer])
		}
		if waits[m.Peer] == "" && !m.Handled && !after.handlings[key].GivenUp && !h.handlers.unmarked[key] {
			waits[m.Peer] = m.MessageID
		}
	}
	return ""
}

// failuresWait checks the retry delay: 1 s after the first failure, doubling up
// to five minutes.
func failuresWait(h *host, before, after *view) string {
	for key := range h.handlers.failed {
		row := after.handlings[key]
		if after.handled()[key] || h.handlers.unmarked[key] || row.Failures <= before.handlings[key].Failures {
			continue
		}
		delay := int64(1)
		for n := 1; n < row.Failures && delay < longestDelay; n++ {
			delay *= 2
		}
		delay = min(delay, longestDelay)
		if waits := row.NextAttemptAt - h.clock(); waits > delay || waits < delay-(h.w.now.Load()-h.w.began) {
			return fmt.Sprintf("%s waits %d s after %d failures", key.id, waits, row.Failures)
		}
	}
	return ""
}

func (v *view) messagesByKey() map[received]store.Message {
	list := map[received]store.Message{}
	for _, m := range v.messages {
		list[received{m.Peer, m.MessageID}] = m
	}
	return list
}

// handled returns the messages that are marked as handled.
func (v *view) handled() map[received]bool {
	list := map[received]bool{}
	for _, m := range v.messages {
		if m.Handled {
			list[received{m.Peer, m.MessageID}] = true
		}
	}
	return list
}
