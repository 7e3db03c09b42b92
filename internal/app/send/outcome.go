package send

import (
	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/delivery"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/files"
	"github.com/ace-toolkit/ace/internal/feature/room"
)

// Outcome returns an error if a message did not arrive, or if a post did not reach a member.
func Outcome(out core.Outgoing) error {
	if room.IsWhole(out) {
		return postOutcome(out)
	}
	switch out.State {
	case core.StatePendingApproval, core.StateQueued, core.StateRelayed, core.StateDelivered:
		return nil
	case core.StateRejected:
		if out.Reason != "" {
			hint := "send it again to request a new approval"
			lifetimeEnded := out.ExpiresAt != 0 && out.SettledAt >= out.ExpiresAt
			if out.Reason == delivery.ReasonApprovalExpired && !lifetimeEnded {
				hint = "the approval is overdue; the owner can still approve it while ace status lists it, so do not queue it again"
			}
			return apperr.SetHint(fault.New(fault.NotPermitted, "the message never left this machine: %s", out.Reason), "%s", hint)
		}
		e := fault.New(fault.DeliveryRejected, "the peer rejected the message: %q", out.RemoteCode)
		e.Remote = out.RemoteCode
		if out.RemoteCode == string(fault.Expired) {
			return apperr.SetHint(e, "it arrived after its deadline; if it still matters, send it as a new message")
		}
		if hint := files.RefusalHint(out.RemoteCode); hint != "" {
			return apperr.SetHint(e, "%s", hint)
		}
		return e
	}
	err := fault.New(fault.Expired, "the message has no receipt and is now %s", out.State)
	switch {
	case out.State != core.StateAbandoned:
		return err
	case out.Type == file.ID:
		return apperr.SetHint(err, "the transfer was stopped on this machine; if the peer still needs the file, send it again")
	}
	return apperr.SetHint(err, "its retries were stopped on this machine; see how far it got: ace trace %s", out.MessageID)
}
