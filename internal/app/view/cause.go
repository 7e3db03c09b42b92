package view

import (
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Cause says in everyday words what a code means, and concludes nothing; see [CauseResult] for
// that. The code is a local reason,
// the error of an attempt, or the code of a peer's receipt. Cause returns a code
// that has no words as it is, safe for a terminal.
func Cause(code string) string {
	switch code {
	case delivery.ReasonNoIdentity:
		return "your signing key cannot be used"
	case delivery.ReasonBlocked:
		return "you have blocked the recipient"
	case delivery.ReasonNoPermit:
		return "it waits until you and the recipient are connected"
	case delivery.ReasonClock, string(fault.StaleTimestamp):
		return "your clock differs from the relay's"
	case delivery.ReasonRelayFull:
		return "the relay's disk is full"
	case delivery.ReasonOverBudget:
		return "your agents have used up their budget"
	case delivery.ReasonSecret:
		return "it contains a secret"
	case delivery.ReasonDenied:
		return "you denied it"
	case delivery.ReasonApprovalExpired:
		return "nobody approved it in time"
	case delivery.ReasonWithdrawn:
		return "the agent withdrew it"
	case delivery.ReasonRevoked:
		return "your contact with the recipient has ended" // the owner revoked it, or a shared membership ended
	case delivery.ReasonRevokedByPeer:
		return "the recipient ended the contact"
	case delivery.ReasonArrivedLate:
		return "it arrived after it had expired"
	}
	switch fault.Code(code) {
	case fault.NotPermitted:
		return "the recipient or its relay did not permit it"
	case fault.RelayUnavailable:
		return "the relay did not take it"
	case fault.RelayRejected:
		return "the relay refused it"
	case fault.RelayProtocolError:
		return "the relay's answer was not valid"
	case fault.UnknownPeer: // a relay forgets the address of anybody who is offline for a week
		return "no relay serves the recipient"
	case fault.NotRegistered:
		return "you are not registered at the relay"
	case fault.StaleDescriptor:
		return "the recipient has been offline for more than a week"
	case fault.ReceiverCapacity:
		return "the recipient has no room for it"
	case fault.UnsupportedSchema:
		return "the recipient does not take this type of message"
	case fault.UnknownPrekey:
		return "the recipient's machine did not have the key to open it"
	case fault.Expired:
		return "it arrived after its deadline"
	case fault.DecryptionFailed:
		return "the recipient could not decrypt it"
	case fault.ThreadBusy:
		return "an earlier message of the thread is not delivered yet"
	}
	return termtext.Line(code)
}

// ContactRow writes the row that says whether strangers can ask for contact. Scripts read
// its piped form.
func (p *Page) ContactRow(setting string) {
	switch {
	case !p.TTY:
		p.Row("contact", setting)
	case setting == descriptor.ContactOpen:
		p.Row("strangers", "can ask for contact")
	default:
		p.Row("strangers", "need a link or an invitation")
	}
}

// Topic shows the code of a check or of a maintenance step. A terminal gets everyday words for
// the codes that are terms of the protocol.
func (p *Page) Topic(code string) string {
	switch code {
	case "descriptor":
		return p.Label(code, "relay_entry")
	case "kel_budget", "kel_strangers":
		return p.Label(code, "key_history")
	case "next_root":
		return p.Label(code, "recovery_key")
	}
	return code
}
