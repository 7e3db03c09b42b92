package queue

import (
	"encoding/json"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/feature"
)

// Encode returns the JSON of a body.
func Encode(body any) []byte {
	text, _ := json.Marshal(body) // the bodies have only texts, integers and booleans
	return text
}

// Handle decodes a received control message, whose body has matched its schema, and passes it on.
func Handle[Body any](m feature.Message, on func(from string, body Body) error) error {
	var body Body
	if err := json.Unmarshal(m.Body.Canonical(), &body); err != nil {
		return fault.Wrap(fault.InvalidBody, err)
	}
	return on(m.Peer, body)
}

// Send queues a control message once, without a task. It returns "" if the peer cannot get one: it is blocked,
// or it is no contact.
func (q Queue) Send(peer, messageType string, body any) (messageID string, err error) {
	value, err := wire.Parse(Encode(body), wire.MaxJSONDepth)
	if err != nil {
		return "", fault.Wrap(fault.InvalidBody, err)
	}
	messageID, err = q.tx.Queue(feature.Message{Peer: peer, Type: messageType, Body: value})
	if fault.CodeOf(err) == fault.NotPermitted {
		return "", nil
	}
	return messageID, err
}
