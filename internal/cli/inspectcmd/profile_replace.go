package inspectcmd

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/spelling"
)

// installResult is the result of ace profile install.
type installResult struct {
	profileLine
	Replaced bool `json:"replaced"`
	// OtherVersion has the ACE IDs of the contacts that announce another manifest under
	// the same ID. Only --replace sets it.
	OtherVersion []string `json:"other_version,omitempty"`
}

// checkReplacement fails unless a different manifest may replace the installed one.
func checkReplacement(id string, requested bool) error {
	conflict := fault.New(fault.InvalidArgument, "another manifest with the ID %s is installed", id)
	if _, bundled := config.Official().Profile(id); bundled {
		return apperr.SetHint(conflict, "that profile comes with ace, so it cannot be replaced; give yours another ID")
	}
	if !requested {
		return apperr.SetHint(conflict, "to replace it and keep your rules, add --replace")
	}
	return nil
}

// warnOfPinnedRule warns if the configuration accepts contact requests for another version of m.
// That rule is not updated, because other identities may still have that version.
func warnOfPinnedRule(a *command.Invocation, m *profile.Manifest) {
	if rule, ok := a.Config().Accept[m.ID]; ok && rule.Digest != m.Digest {
		a.Warn("the rule for %s under [accept] in your configuration names another version; "+
			"to accept contact requests for this one, change its digest to %s", m.ID, m.Digest)
	}
}

// reportOtherVersions names the contacts that announce another version of m, and returns their ACE IDs.
func reportOtherVersions(ctx context.Context, a *command.Invocation, m *profile.Manifest) ([]string, error) {
	session, err := a.OpenLocal(ctx)
	if err != nil {
		return nil, err
	}
	defer session.Close()

	contacts, err := session.Endpoint().Contacts(ctx)
	if err != nil {
		return nil, err
	}
	contacts = slices.DeleteFunc(contacts, func(c core.Contact) bool { return c.State != view.StateAdmitted })
	stale := len(contacts) - refreshDescriptors(ctx, session.Endpoint(), contacts)

	differs := func(p descriptor.Profile) bool { return p.ID == m.ID && p.Digest != m.Digest }
	var ids, names []string
	for _, contact := range contacts {
		peer, err := session.Endpoint().KnownPeer(ctx, contact.ACEID)
		if err != nil {
			return nil, err
		}
		if peer.Descriptor != nil && slices.ContainsFunc(peer.Descriptor.Profiles, differs) {
			ids = append(ids, contact.ACEID)
			names = append(names, cmp.Or(contact.Name, view.ShortID(contact.ACEID)))
		}
	}

	if len(names) > 0 {
		a.Warn("contacts with another version of %s: %s; a message of a changed type is rejected "+
			"until both sides have the same manifest", m.ID, spelling.List(names, "and"))
	}
	if stale > 0 {
		a.Warn("the current version of %s is unknown; check one with ace lookup PEER", view.Count(stale, "contact"))
	}
	return ids, nil
}

// These limits keep a comparison from using up a relay's rate limit, or from waiting long for it.
const (
	maxVersionLookups    = 32
	versionLookupTimeout = 10 * time.Second
)

// refreshDescriptors looks contacts up concurrently, and returns how many lookups have succeeded.
func refreshDescriptors(ctx context.Context, endpoint *core.Endpoint, contacts []core.Contact) int {
	ctx, cancel := context.WithTimeout(ctx, versionLookupTimeout)
	defer cancel()

	var lookups sync.WaitGroup
	var refreshed atomic.Int64
	for _, contact := range contacts[:min(len(contacts), maxVersionLookups)] {
		lookups.Go(func() {
			if _, err := endpoint.Lookup(ctx, contact.ACEID); err == nil {
				refreshed.Add(1)
			}
		})
	}
	lookups.Wait()
	return int(refreshed.Load())
}
