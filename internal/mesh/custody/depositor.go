package custody

import (
	"maps"
	"slices"
	"strings"
)

// Token is the class token of the one class that custodians carry, class A
// (custody#what-the-depositor-writes).
const Token = "data"

// The bounds of class A.
const (
	MaxBodyBytes  = 32 << 10  // canonical body of the message
	MaxFrameBytes = 128 << 10 // encoded mesh frame

	// The recipient keeps a published prekey for seven days after it replaces it.
	// A copy encrypted under a descriptor of this age opens for one more day.
	maxDescriptorAgeSeconds = 6 * 24 * 60 * 60
)

// Message is what a sender knows about one attempt of its own message. A
// custodian sees none of it, so the sender decides the class.
type Message struct {
	Type            string
	Governed        bool  // an installed profile rule governs the type
	PublishedPrekey bool  // the packet is encrypted to the published prekey, not to a peer prekey
	BodyBytes       int   // of the canonical body
	DescriptorAge   int64 // packet timestamp minus the descriptor's issuedAt, in seconds
}

// Carried reports whether the message is in class A: a late or repeated copy does
// no harm, and the recipient can still decrypt it hours later
// (custody#the-classes). frameBytes is the size of its encoded frame.
func (m Message) Carried(frameBytes int) bool {
	// These types depend on order or settle other messages, whichever rules this
	// endpoint has installed.
	official := strings.HasPrefix(m.Type, "ace:commerce:") ||
		slices.Contains([]string{"ace:delegation:1", "ace:contact:1", "ace:receipt:1"}, m.Type)
	return m.Type != "" && !official && !m.IsFile() && !m.Governed && m.PublishedPrekey &&
		m.BodyBytes <= MaxBodyBytes && frameBytes <= MaxFrameBytes &&
		m.DescriptorAge <= maxDescriptorAgeSeconds
}

// RetryCarried is [Message.Carried] for a retry, which uses the published prekey.
func (m Message) RetryCarried(frameBytes int) bool {
	m.PublishedPrekey = true
	return m.Carried(frameBytes)
}

// IsFile reports whether the message belongs to a file. The content is never stored
// (custody#the-classes), so a copy of the message alone would deliver nothing.
func (m Message) IsFile() bool { return strings.HasPrefix(m.Type, "ace-toolkit:file:") }

// maxCustodians bounds the custody receipts remembered for one message.
const maxCustodians = 64

// Receipts remembers which neighbours have which of this device's messages in
// custody (custody#what-the-depositor-does-with-it). Its only effect is to leave
// the deposit request off later copies. The zero value is empty. It is not safe
// for concurrent use.
type Receipts struct {
	until map[string]map[string]int64 // by message ID, then custodian
}

// Add records a verified custody receipt and returns when its hold ends. The
// hold counts from the earlier of the receipt's timestamp and the local clock.
func (r *Receipts) Add(custodian string, receipt Receipt, timestampMS, nowMS int64) (untilMS int64) {
	if r.until == nil {
		r.until = map[string]map[string]int64{}
	}
	custodians := r.until[receipt.ID]
	if custodians == nil {
		custodians = map[string]int64{}
		r.until[receipt.ID] = custodians
	}
	if _, known := custodians[custodian]; !known && len(custodians) >= maxCustodians {
		first := ""
		for id, until := range custodians {
			if first == "" || until < custodians[first] {
				first = id
			}
		}
		delete(custodians, first)
	}
	untilMS = min(timestampMS, nowMS) + int64(min(receipt.HoldMS, OutboxLifetimeMS))
	custodians[custodian] = untilMS
	return untilMS
}

// InForce reports whether custodian still has the message in custody, according
// to its custody receipt.
func (r *Receipts) InForce(messageID, custodian string, nowMS int64) bool {
	until, ok := r.until[messageID][custodian]
	return ok && nowMS < until
}

// MessageIDs lists the messages that have a custody receipt.
func (r *Receipts) MessageIDs() []string { return slices.Collect(maps.Keys(r.until)) }

// Forget removes the custody receipts of a message.
func (r *Receipts) Forget(messageID string) { delete(r.until, messageID) }
