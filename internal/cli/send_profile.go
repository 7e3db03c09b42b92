package cli

import (
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
)

// checkType fails for a message type that the identity cannot send, because no
// profile has it that is enabled, before anything else is said of the message. What
// is of core goes on: the outbox says why it does not send it. Code:
// unsupported_schema.
func (o sendOptions) checkType(id *identity) error {
	if id == nil { // it is not clear yet which identity sends
		return nil
	}
	enabled, err := id.settings.enabled()
	if err != nil {
		return err
	}
	if _, ok := vocabulary(enabled).messageType(o.messageType); ok || isCoreType(o.messageType) {
		return nil
	}
	unknown := fault.New(fault.UnsupportedSchema, "message type %.80q is of no profile that %s has enabled", o.messageType, id.name)
	if msg, ok := o.known.messageType(o.messageType); ok {
		return hintf(unknown, "ace profile install %s enables the profile", shortType(msg.Profile))
	}
	if near := nearest(o.messageType, vocabulary(enabled).typeNames()); near != "" {
		return hintf(unknown, "did you mean %s? ace profile install enables further profiles", near)
	}
	if near := nearest(o.messageType, o.known.typeNames()); near != "" {
		msg, _ := o.known.messageType(near)
		return hintf(unknown, "did you mean %s? ace profile install %s enables its profile", near, shortType(msg.Profile))
	}
	return hintf(unknown, "ace profile list shows the types there are; ace profile install FILE enables a profile by its manifest")
}

func isCoreType(messageType string) bool {
	for _, msg := range profile.OfficialByID(profile.CoreID).Messages {
		if msg.Type == messageType {
			return true
		}
	}
	return false
}
