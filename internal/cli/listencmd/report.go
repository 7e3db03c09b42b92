package listencmd

import (
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/view"
)

// on prints one event.
func (l *listener) on(e core.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.daemon.noteEvent(e)
	if l.stopping() {
		if e.Message != nil && l.wants(e.Message.Type) {
			l.unprinted++
		}
		return // the event is stored, and the listener is stopping
	}
	if e.Cursor != "" {
		l.cursor = e.Cursor
		return
	}
	if e.Relay != nil && !l.isRelayNews(*e.Relay) {
		return
	}
	l.begin(e.Backlog)
	if e.Dropped != nil {
		l.reportRefusal(*e.Dropped)
	}
	if e.Connection != nil && e.Connection.State == "connected" && !l.connected {
		l.connected = true // the ready event implies it
		return
	}
	if q := l.queue.Load(); e.Message != nil && q != nil {
		q.Wake()
	}
	if e.Message != nil && !l.wants(e.Message.Type) {
		return
	}
	if r := l.result(e); r != nil {
		l.print(r)
	}
	if e.Connection == nil && e.Relay == nil {
		l.resetIdle()
	}
	if e.Message != nil {
		if l.processed++; l.o.once && !l.o.hasHandler() {
			l.stopFor("once")
		}
	}
}

// wants reports whether --types selects a message type.
func (l *listener) wants(messageType string) bool {
	return len(l.o.types) == 0 || slices.Contains(l.o.types, messageType)
}

// warnOfUnprinted warns of messages that no later listener will print. A handler gets them
// at its next start. The caller holds mu.
func (l *listener) warnOfUnprinted() {
	if l.unprinted == 0 || l.o.hasHandler() {
		return
	}

	name := l.session.Identity().Name
	l.app.Warn("stored %s that ace listen will not print; see %s, or take one message at a time with %s",
		view.Count(l.unprinted, "more message"),
		l.app.CommandLine(name, "inbox --unread"),
		l.app.CommandLine(name, "wait message --mark-read"))
}

// isRelayNews reports whether one of several relays has failed or recovered, as opposed
// to its first connection or another failed try. The caller holds mu.
func (l *listener) isRelayNews(c core.ConnectionEvent) bool {
	down, wasDown := c.State != "connected", slices.Contains(l.relaysDown, c.Relay)
	l.relaysDown = slices.DeleteFunc(l.relaysDown, func(url string) bool { return url == c.Relay })
	if down {
		l.relaysDown = append(l.relaysDown, c.Relay)
	}
	return down != wasDown
}

// stopping reports whether the listener is shutting down. The caller holds mu.
func (l *listener) stopping() bool { return l.failed != nil || l.reason != "" }

// stopFor starts a clean shutdown. The caller holds mu.
func (l *listener) stopFor(reason string) {
	l.reason = reason
	l.stop()
}

// resetIdle restarts the --idle-exit timer. The caller holds mu.
func (l *listener) resetIdle() {
	if l.idle != nil {
		l.idle.Reset(l.o.idleExit)
	}
}

// onIdle stops the listener when --idle-exit expires, unless a handler is running.
func (l *listener) onIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q := l.queue.Load(); q != nil && q.Busy() {
		l.resetIdle()
		return
	}
	if !l.stopping() {
		l.stopFor("idle")
	}
}

// onUpkeep prints an upkeep report. Text output shows only changes and errors.
func (l *listener) onUpkeep(u core.UpkeepReport) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopping() {
		return
	}
	if !l.ready {
		l.early = append(l.early, u)
		return
	}
	l.printUpkeep(u)
}

// onConfig reports a reloaded configuration.
func (l *listener) onConfig() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ready && !l.stopping() {
		l.print(configurationEvent{"configuration"})
	}
}

func (l *listener) printUpkeep(u core.UpkeepReport) {
	l.warnDaily(u.KeyEnds)
	answer := l.app.NewMaintainResult(u)
	if l.app.Flags.JSON {
		l.print(upkeepEvent{"upkeep", answer})
		return
	}
	for _, line := range answer.News() {
		l.app.Say("%s", line)
	}
	for _, e := range answer.Errors {
		l.app.Say("%s", e.Line(l.app.NewPage(nil)))
	}
}

// warnDaily warns once a day if the signing key expires soon. The caller holds mu.
func (l *listener) warnDaily(ends int64) {
	const day = 86400
	now := l.app.Now()
	if now-l.warned < day && now >= l.warned {
		return
	}
	if l.app.WarnOfKey(ends) {
		l.warned = now
	}
}

// begin prints the ready event once. b is nil if the relay has not answered yet.
func (l *listener) begin(b *core.BacklogEvent) {
	if l.ready {
		return
	}
	l.ready = true
	defer close(l.started) // handlers wait for the ready event
	if l.o.idleExit > 0 {
		l.idle = time.AfterFunc(l.o.idleExit, l.onIdle)
	}
	ready := readyEvent{Event: "ready", Identity: l.session.ACEID(), Relay: l.session.Relay(), meshStart: l.mesh}
	if b != nil {
		ready.Cursor, ready.Backlog, ready.More = view.OrNull(b.Cursor), &b.Waiting, b.More
		if l.cursor == "" {
			l.cursor = b.Cursor
		}
	}
	l.print(ready)
	l.daemon.ready(ready)
	for _, u := range l.early {
		l.printUpkeep(u)
	}
	l.early = nil
}

func (l *listener) result(e core.Event) view.Result {
	switch {
	case e.Message != nil && l.o.noContent:
		m := view.NewMessageResult(*e.Message)
		m.Untrusted = view.BodyUntrusted{}
		return bareMessageEvent{messageEvent{Event: "message", MessageResult: m}}
	case e.Message != nil:
		return messageEvent{Event: "message", MessageResult: view.NewMessageResult(*e.Message)}
	case e.Receipt != nil:
		r := e.Receipt
		return receiptEvent{"receipt", r.MessageID, r.Entry.PostID, r.Outcome, r.From, view.OrNull(r.Code), r.At}
	case e.Request != nil && l.o.noContent:
		r := view.NewRequestResult(*e.Request)
		r.Untrusted = view.NoteUntrusted{}
		return bareRequestEvent{requestEvent{"contact_request", r}}
	case e.Request != nil:
		return requestEvent{"contact_request", view.NewRequestResult(*e.Request)}
	case e.Contact != nil:
		return contactEvent{"contact", view.NewContactResult(*e.Contact)}
	case e.Connection != nil:
		c := e.Connection
		if !l.app.Flags.JSON {
			l.app.Say("%s", connectionText(*c))
			return nil
		}
		return connectionEvent{"connection", c.State, c.InSeconds, c.Reason}
	case e.Relay != nil:
		return relayEvent{connectionEvent{"relay", e.Relay.State, e.Relay.InSeconds, e.Relay.Reason}, e.Relay.Relay}
	case e.Dropped != nil && e.Dropped.Type != "": // see reportRefusal
		return nil
	}
	l.app.LogEvent(e)
	return nil
}

func (l *listener) print(r view.Result) {
	if err := l.app.Print(r); err != nil {
		l.failed = err
		l.stop()
	}
}
