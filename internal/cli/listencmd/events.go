package listencmd

import (
	"fmt"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// The events of ace listen --json.
type (
	readyEvent struct {
		Event    string `json:"event"`
		Identity string `json:"identity"`
		Relay    string `json:"relay"`
		// Cursor is the stream ID of the last entry that an earlier listen or pull
		// processed, null for none.
		Cursor *string `json:"cursor"`
		// Backlog is the number of entries waiting at the relay, or null if unknown. If
		// More is set, it counts only the first page.
		Backlog *int `json:"backlog"`
		More    bool `json:"more"`
		meshStart
	}
	messageEvent struct {
		Event string `json:"event"`
		view.MessageResult
		Duplicate bool `json:"duplicate"`
	}
	receiptEvent struct {
		Event     string  `json:"event"`
		MessageID string  `json:"message_id"`
		PostID    string  `json:"post_id,omitempty"`
		Outcome   string  `json:"outcome"`
		From      string  `json:"from"`
		Code      *string `json:"code"`
		At        int64   `json:"at"`
	}
	requestEvent struct {
		Event string `json:"event"`
		view.RequestResult
	}
	contactEvent struct {
		Event string `json:"event"`
		view.ContactResult
	}
	connectionEvent struct {
		Event  string `json:"event"`
		State  string `json:"state"`
		In     int64  `json:"in_s"`
		Reason string `json:"reason"`
	}
	// relayEvent reports that one of several relays has failed or recovered.
	relayEvent struct {
		connectionEvent
		Relay string `json:"relay"`
	}
	upkeepEvent struct {
		Event string `json:"event"`
		view.MaintainResult
	}
	// configurationEvent reports that a changed configuration was applied.
	configurationEvent struct {
		Event string `json:"event"`
	}
	endEvent struct {
		Event     string  `json:"event"`
		Reason    string  `json:"reason"`
		Cursor    *string `json:"cursor"` // of the last entry processed, null for none
		Processed int     `json:"processed"`
	}
)

func listenEvents() []any {
	return []any{
		readyEvent{}, messageEvent{}, handledEvent{}, handlerFailedEvent{}, handlerSkippedEvent{},
		receiptEvent{}, requestEvent{}, contactEvent{}, connectionEvent{},
		relayEvent{}, upkeepEvent{}, configurationEvent{}, meshEvent{}, meshStartedEvent{}, rejectedEvent{}, endEvent{}, command.ErrorEvent{},
	}
}

func (e readyEvent) Render(p *view.Page) {
	if e.Relay == "" {
		p.Line("listening as %s, without a relay", p.ID(e.Identity))
	} else {
		p.Line("listening as %s at %s", p.ID(e.Identity), e.Relay)
	}
	e.meshStart.render(p)
	if e.Backlog != nil && *e.Backlog > 0 {
		more := ""
		if e.More {
			more = " or more"
		}
		p.Say("%d%s waiting at the relay", *e.Backlog, more)
	}
}

func (e messageEvent) Render(p *view.Page) {
	e.renderLine(p, p.Quote(e.Preview()))
}

func (e messageEvent) renderLine(p *view.Page, text string) {
	if !p.TTY {
		e.SayAge(p)
	} else if e.IsLate() {
		text = "(written " + p.At(e.WrittenAt) + ") " + text
	}
	p.Line("%s\t%s\t%s\t%s", p.Time(e.ReceivedAt), e.Author(p), p.PostOrMessageID(e.PostID, e.MessageID), text)
}

func (e receiptEvent) Render(p *view.Page) {
	p.Line("%s\t%s\t%s\t%s", p.Time(e.At), p.Peer(e.From, nil), p.PostOrMessageID(e.PostID, e.MessageID), e.Outcome)
}

func (e requestEvent) Render(p *view.Page) {
	p.Line("%s\t%s\tasks for contact\t%s", p.Time(e.ReceivedAt), p.Peer(e.From, nil), p.Quote(e.Untrusted.Note))
}

func (e contactEvent) Render(p *view.Page) {
	p.Line("%s\t%s", p.Time(p.Now()), e.News(p))
}

func (e connectionEvent) Render(*view.Page) {}

func (e relayEvent) Render(p *view.Page) {
	p.Say("relay %s: %s", e.Relay, connectionText(core.ConnectionEvent{State: e.State, InSeconds: e.In, Reason: e.Reason}))
}

func (e upkeepEvent) Render(*view.Page) {}

func (e configurationEvent) Render(p *view.Page) {
	p.Say("reloaded the configuration")
}

func (e endEvent) Render(*view.Page) {}

// connectionText describes a change of the connection state.
func connectionText(c core.ConnectionEvent) string {
	if c.Reason == "" {
		return c.State
	}
	return fmt.Sprintf("%s in %d s: %s", c.State, c.InSeconds, termtext.Line(c.Reason))
}

// The events of --no-content. Their JSON has the same members as the full events.
type (
	bareMessageEvent struct{ messageEvent }
	bareRequestEvent struct{ requestEvent }
)

func (e bareMessageEvent) Render(p *view.Page) {
	e.renderLine(p, "(left out)")
}

func (e bareRequestEvent) Render(p *view.Page) {
	p.Line("%s\t%s\tasks for contact\t(left out)", p.Time(e.ReceivedAt), p.Peer(e.From, nil))
}
