package feature

import (
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// Passage is the message that Hooks.Obstacle is asked about. For an explanation, such as that
// of ace why, it is a text without an ID or a body.
type Passage struct {
	Message
	Incoming bool
	// Connected says that the contact itself lets the message pass, so only an obstacle that
	// refuses has an effect.
	Connected bool
}

// Obstacle is a feature's reason why a message cannot pass. The zero value is no obstacle. One
// that neither refuses nor waits only replaces the general advice for a missing contact.
type Obstacle struct {
	// Reason is the code that ace why reports, such as "membership_ended".
	Reason string
	// Advice gives the cause and a step that works.
	Advice advice.Advice
	// Refuses keeps a new message out of the outbox. A received one is rejected with a signed
	// not_permitted receipt. It is ignored for control messages, and it does not stop a queued
	// message or a file that has begun to arrive.
	Refuses bool
	// Waits says that the feature is arranging the contact. A message may be queued without a
	// permit, and it leaves when the permit arrives. It is ignored for a revoked peer.
	Waits bool
}

// Obstacle returns the first obstacle of any feature that applies to a message.
func (h *Host) Obstacle(tx *store.Tx, p Passage, now int64) (Obstacle, error) {
	control := h.IsControl(p.Type)
	if control && p.Connected {
		return Obstacle{}, nil
	}
	for _, f := range h.config.Features {
		if f.Obstacle == nil {
			continue
		}
		o, err := f.Obstacle(h.wrap(tx, now), p)
		if err != nil || o.Refuses && !control || o.Reason != "" && !o.Refuses && !p.Connected {
			return o, err
		}
	}
	return Obstacle{}, nil
}
