package send

import (
	"fmt"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/feature/room"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// ParseValidFor parses a typed value for Request.ValidFor. It refuses 0, which would mean
// that the message never expires. The caller adds the name of the option to an error.
func ParseValidFor(typed string) (time.Duration, error) {
	validFor, err := userinput.Duration("", typed)
	if err != nil {
		return 0, err
	}
	if validFor < time.Second {
		return 0, fmt.Errorf("must be at least 1s, not %.40q", typed)
	}
	return validFor, nil
}

// checkValidFor refuses a deadline that the message cannot carry.
func (r *Request) checkValidFor(known config.Vocabulary) error {
	if r.ValidFor == 0 {
		return nil
	}

	message, isKnown := known.MessageType(r.Type)
	isDelegation := isKnown && message.Profile == profile.DelegationID
	if r.Type == file.ID || app.NeedsThread(r.Type) || isDelegation {
		err := apperr.Usagef("a message of type %s cannot have a deadline", config.ShortType(r.Type))
		return apperr.SetHint(err, "omit the deadline; only texts and the types of your own profiles can have one")
	}

	longest := delivery.LongestLifetime(r.Type)
	if r.ValidFor < time.Second || r.ValidFor > time.Duration(longest)*time.Second {
		return apperr.Usagef("a message of type %s can be valid for 1s to %dd", config.ShortType(r.Type), longest/86400)
	}
	return nil
}

// DeadlineNotAdded is the warning for a request with a deadline that repeats one without.
const DeadlineNotAdded = "the message has no deadline, because it was already queued without one under this idempotency key"

// warnOfUnenforced names the recipients that may ignore a deadline, each once per group.
func (g *group) warnOfUnenforced(r Request, out core.Outgoing) {
	if out.ValidUntil == 0 {
		if r.ValidFor != 0 {
			g.sender.app.Warn("%s", DeadlineNotAdded)
		}
		return
	}

	var names []string
	for _, m := range room.Messages(out) {
		if m.Enforced {
			continue
		}
		if _, warned := g.unenforced.LoadOrStore(m.To, true); !warned {
			names = append(names, memberName(m))
		}
	}

	if len(names) > 0 {
		g.sender.app.Warn("%s may act on this message after its deadline, because their program is not known to "+
			"enforce deadlines; once they have updated ace, run ace lookup for them", strings.Join(names, ", "))
	}
}
