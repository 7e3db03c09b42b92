package relaycmd

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/relaysvc"
)

// relayTrace is the JSON line of an event.
type relayTrace struct {
	Trace     string     `json:"trace"` // relay
	At        int64      `json:"at"`
	PID       int        `json:"pid"`
	Event     string     `json:"event"`
	From      string     `json:"from,omitempty"`
	To        string     `json:"to,omitempty"`
	MessageID string     `json:"message_id,omitempty"`
	Size      int        `json:"size,omitempty"`
	Code      fault.Code `json:"code,omitempty"`
	Untrusted struct {
		Detail string `json:"detail"`
	} `json:"untrusted,omitzero"`
}

// showsEvents reports whether standard error gets a line of text for each event.
func (d *devRun) showsEvents() bool {
	watched := d.IO.ErrTTY && !d.Flags.Quiet
	return !d.Flags.JSON && (watched || d.TracesToError())
}

// eventWriter returns the relay's Config.Trace, which is nil if nobody watches.
func (d *devRun) eventWriter() func(relaysvc.Event) {
	asText := d.showsEvents()
	writeJSON := d.TraceWriter()
	if asText && d.TracesToError() {
		writeJSON = nil
	}
	if !asText && writeJSON == nil {
		return nil
	}

	pid := d.ready.PID
	var mu sync.Mutex
	return func(e relaysvc.Event) {
		mu.Lock()
		defer mu.Unlock()

		now := d.Now()
		if asText {
			fmt.Fprintln(d.IO.Err, time.Unix(now, 0).Format(time.TimeOnly), eventLine(e))
		}
		if writeJSON != nil {
			writeJSON(newRelayTrace(e, now, pid))
		}
	}
}

func newRelayTrace(e relaysvc.Event, now int64, pid int) relayTrace {
	line := relayTrace{
		Trace:     "relay",
		At:        now,
		PID:       pid,
		Event:     e.Kind,
		From:      e.From,
		To:        e.To,
		MessageID: e.MessageID,
		Size:      e.Size,
		Code:      e.Code,
	}
	line.Untrusted.Detail = e.Detail
	return line
}

func eventLine(e relaysvc.Event) string {
	var columns []string
	switch {
	case e.To != "":
		columns = append(columns, party(e.From, e.FromHandle)+" -> "+party(e.To, e.ToHandle), e.MessageID, view.Size(int64(e.Size)))
	case e.From != "":
		columns = append(columns, party(e.From, e.FromHandle))
	}

	switch {
	case e.Code != "":
		columns = append(columns, string(e.Code)+": "+termtext.Line(e.Detail))
	case e.Detail != "" && e.Detail != e.Kind:
		columns = append(columns, termtext.Line(e.Detail))
	}
	return fmt.Sprintf("%-12s %s", e.Kind, strings.Join(columns, "  "))
}

// party names an identity by the start of its ACE ID, and by its handle if it has one.
func party(aceID, handle string) string {
	short := fmt.Sprintf("%.8s", strings.TrimPrefix(aceID, "ace:sha256:"))
	if handle == "" {
		return short
	}
	return handle + " (" + short + ")"
}
