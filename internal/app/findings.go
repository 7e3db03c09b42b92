package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// maxPeerWarnings limits the warnings about single peers in a status.
const maxPeerWarnings = 3

var noRelay = core.Finding{
	Code: "no_relay", Severity: core.SeverityWarning, Message: "there is no relay yet, so nobody can reach you",
	Advice: "choose one", AdviceCommand: "publish --relay URL",
}

// Status is [core.Endpoint.Status] with the findings about what the endpoint does not
// know: the identity's policy and files. ace status, ace doctor and the TUI render it.
func (s *Session) Status(ctx context.Context, o core.StatusOptions) (core.Status, error) {
	o.Installations = true
	status, err := s.Endpoint().Status(ctx, o)
	if err != nil {
		return status, err
	}
	for i, f := range status.Findings {
		// Every session gives its endpoint mesh links, so only the session knows if any exist.
		if f.Code == "no_relay" && !s.MeshOnly() {
			status.Findings[i] = noRelay
		}
	}
	// An unresponsive relay may have used up the deadline.
	status.Findings = append(status.Findings, s.policyFindings(context.WithoutCancel(ctx))...)
	status.Findings = append(status.Findings, s.roomSettingFindings(context.WithoutCancel(ctx))...)
	chains, err := s.replyChains(context.WithoutCancel(ctx))
	if err != nil {
		return status, err
	}
	for _, c := range slices.Backward(chains) { // first, because they cost more with every minute
		status.Findings = slices.Insert(status.Findings, 0, chainFinding(c))
	}
	for _, f := range fileFindings(s.Identity()) {
		if status.KeysReplaced {
			f.Command = "" // it would sign with the replaced keys
		}
		status.Findings = append(status.Findings, f)
	}
	status.Findings = append(status.Findings, s.app.NotifyFindings(s.Identity())...)
	status.Findings = append(status.Findings, tokenFindings(s.Identity(), s.Now())...)
	status.Warnings = s.warnings(status.Findings)
	return status, nil
}

// LockedFindings returns those findings of [Session.Status] that need no keys.
func LockedFindings(id *Identity, log *kel.State, now int64) []core.Finding {
	return slices.Concat(core.KeyFindings(log, now), fileFindings(id), tokenFindings(id, now))
}

// warnings returns the text of the findings that belong in a summary.
func (s *Session) warnings(findings []core.Finding) (list []string) {
	aboutPeers := 0
	for _, f := range findings {
		if !f.Warns() {
			continue
		}
		if f.Peer != "" {
			aboutPeers++
		}
		if f.Peer == "" || aboutPeers <= maxPeerWarnings {
			list = append(list, s.FindingText(f))
		}
	}
	if more := aboutPeers - maxPeerWarnings; more > 0 {
		list = append(list, s.FindingText(core.Finding{Message: "not shown: " + view.Count(more, "more warning") + " about contacts", Command: "doctor"}))
	}
	return list
}

// FindingText returns a finding as one line. Its commands act as this identity.
func (s *Session) FindingText(f core.Finding) string { return f.TextFor(s.Reader()) }

// Reader returns the reader of this session's advice.
func (s *Session) Reader() advice.Reader {
	reader := advice.Reader{Command: s.Command}
	if s.IsAutomatic() {
		reader.Role = advice.Agent
	}
	return reader
}

// policyFindings checks that every peer named in the policy is known.
func (s *Session) policyFindings(ctx context.Context) []core.Finding {
	if s.Policy.Load().Origin == "" {
		return nil
	}
	if err := s.CheckPolicy(ctx); err != nil {
		message := fmt.Sprintf("%v; sending and receiving are paused until you correct the rule", err)
		return []core.Finding{{Code: "policy", Severity: core.SeverityProblem, Message: message, Advice: apperr.NewReport(err, "").Hint}}
	}
	return []core.Finding{{Code: "policy", Severity: core.SeverityOK, Message: "the policy is valid"}}
}

// fileFindings checks for an unfinished restore, and for a next root on this machine, where
// it can be stolen with the root that it should replace (01#rotation-and-recovery).
func fileFindings(id *Identity) (list []core.Finding) {
	if at, pending, err := id.Store.Restored(); err != nil || pending {
		list = append(list, core.Finding{
			Code: "restored", Severity: core.SeverityWarning, Command: "publish",
			Message: fmt.Sprintf("the identity was restored from a backup of %s and not yet checked against its relay", view.UTC(at)),
		})
	}
	path := id.Settings.NextRoot
	if path == "" || id.Settings.Dev {
		return list
	}
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		return append(list, core.Finding{Code: "next_root", Severity: core.SeverityOK, Message: "the recovery key has been moved from its default place"})
	}
	return append(list, core.Finding{
		Code: "next_root", Severity: core.SeverityWarning, Message: "the recovery key is still on this machine, in " + path,
		Advice: "move it to a safe place, then test it", AdviceCommand: "identity recover --rehearse --next-root FILE",
	})
}
