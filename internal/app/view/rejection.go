package view

import (
	"fmt"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Rejection says in one line why a received message was rejected. It quotes no value of the body.
func Rejection(p *Page, rejected core.DroppedEvent) string {
	line := fmt.Sprintf("rejected the message %s of type %s from %s (%s)",
		p.PostOrMessageID("", rejected.MessageID), termtext.Line(rejected.Type), p.Peer(rejected.From, nil), rejected.Code)
	member := termtext.Line(rejected.Member)
	unsupported := rejected.Code == string(fault.UnsupportedSchema)

	switch {
	case unsupported && member != "":
		return line + ": the sender has another version of the type, and the member " + member + " does not match yours"
	case unsupported:
		return line + ": you have not installed the sender's version of the type; compare ace profile list on both sides"
	case member != "":
		return line + ": the member " + member + " is missing, unknown or invalid"
	}
	return line
}
