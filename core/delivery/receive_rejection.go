package delivery

import (
	"errors"
	"strings"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/wire"
)

// describeRejection adds the type of a rejected message and the member at fault to the result.
// The control messages of features are not the owner's mail, and get no description.
func (in *incoming) describeRejection(cause error) {
	messageType := in.contentType()
	if messageType == "" || in.n.features.IsControl(messageType) {
		return
	}
	in.result.Type = messageType

	if broken, ok := errors.AsType[*wire.MemberError](cause); ok { // from a profile's rule
		in.result.Member = strings.TrimPrefix(broken.Path+"."+broken.Member, "body.")
		return
	}

	// If the sender has another version of the type, our schema shows where the two differ.
	if own, installed := in.n.profiles.Type(messageType); installed {
		if mismatch, ok := errors.AsType[*profile.MatchError](own.Schema.Match(in.content.Body)); ok {
			in.result.Member = mismatch.Member()
		}
	}
}
