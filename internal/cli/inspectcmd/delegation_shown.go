package inspectcmd

import (
	"context"
	"errors"
	"slices"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/delegation"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/config"
	"github.com/ace-toolkit/ace/internal/view"
)

// shownCredentials are the credentials that are kept for the descriptor, and those
// that it still has. Published is null when nothing was published.
type shownCredentials struct {
	Credentials []shownCredential     `json:"credentials"`
	Published   *view.PublishedResult `json:"published"`
}

// The states of a credential, the first that fits of ended, void, withdrawn, shown
// and kept.
const (
	credentialEnded     = "ended"     // it is published no more
	credentialVoid      = "void"      // not under the log that is pinned for its issuer
	credentialWithdrawn = "withdrawn" // not kept, and in the descriptor still
	credentialShown     = "shown"     // by the descriptor that stands
	credentialKept      = "kept"      // for a descriptor that was not published yet
)

// shownCredential is one of them.
type shownCredential struct {
	Issuer    string `json:"issuer"`
	IssuedAt  int64  `json:"issued_at"`
	ExpiresAt int64  `json:"expires_at"`
	State     string `json:"state"`
	Shown     bool   `json:"shown"` // by the descriptor that stands, whatever the state
	Ended     bool   `json:"ended"`
}

func (r shownCredentials) Render(p *view.Page) {
	if len(r.Credentials) == 0 {
		p.Line("the descriptor shows no credential")
	}
	for _, c := range r.Credentials {
		p.Row(p.ID(c.Issuer), c.State, p.Time(c.ExpiresAt))
	}
	if r.Published != nil {
		r.Published.Render(p)
	}
}

// printShown prints where the credentials of the settings stand, and those that the
// standing descriptor has beside them.
func printShown(ctx context.Context, a *command.Invocation, s *app.Session, published *view.PublishedResult) error {
	kept, err := credentials(s.Identity().Settings)
	if err != nil {
		return err
	}
	standing, err := standingCredentials(ctx, s)
	if err != nil {
		return err
	}
	answer := shownCredentials{Credentials: []shownCredential{}, Published: published}
	list := slices.Clone(kept)
	for _, c := range standing {
		if !slices.ContainsFunc(kept, c.same) {
			list = append(list, c)
		}
	}
	for _, c := range list {
		view := shownCredential{Issuer: c.Issuer, IssuedAt: c.IssuedAt, ExpiresAt: c.ExpiresAt,
			Shown: slices.ContainsFunc(standing, c.same), Ended: c.ExpiresAt <= s.Now()}
		if view.State, err = credentialState(ctx, s, c, view, slices.ContainsFunc(kept, c.same)); err != nil {
			return err
		}
		answer.Credentials = append(answer.Credentials, view)
	}
	return a.Print(answer)
}

func credentialState(ctx context.Context, s *app.Session, c keptCredential, view shownCredential, kept bool) (string, error) {
	if view.Ended {
		return credentialEnded, nil
	}
	switch err := s.Endpoint().CheckCredential(ctx, c.Credential); {
	case errors.Is(err, fault.StalePeerBinding), errors.Is(err, fault.InvalidAuthorization):
		return credentialVoid, nil
	case errors.Is(err, fault.StorageFailed):
		return "", err
	case !kept:
		return credentialWithdrawn, nil
	case view.Shown:
		return credentialShown, nil
	}
	return credentialKept, nil // without a pin of the issuer nothing speaks against it
}

// standingCredentials returns those of the descriptor that stands at the relay.
func standingCredentials(ctx context.Context, s *app.Session) (list []keptCredential, err error) {
	ext, err := s.Endpoint().StandingExt(ctx)
	if err != nil {
		return nil, err
	}
	value, _ := ext.Get(profile.DelegationID)
	credentials, _ := value.Get("credentials")
	for _, v := range credentials.Items() {
		c, err := newKeptCredential(v)
		if err != nil {
			return nil, fault.Wrapf(fault.StorageFailed, err, "own descriptor")
		}
		list = append(list, c)
	}
	return list, nil
}

// keptCredential is a credential of the settings or of the own descriptor.
type keptCredential struct{ *delegation.Credential }

// newKeptCredential decodes a credential that was verified when it came, so that its
// times are no question.
func newKeptCredential(v wire.Value) (keptCredential, error) {
	c, err := delegation.Decode(v, wire.MaxInt-wire.TimestampWindowSeconds)
	return keptCredential{c}, err
}

func (c keptCredential) same(other keptCredential) bool { return c.Value().Equal(other.Value()) }

// credentials reads those of the settings.
func credentials(s config.Settings) (list []keptCredential, err error) {
	for _, text := range s.Credentials {
		v, err := wire.Parse([]byte(text), wire.MaxJSONDepth)
		if err != nil {
			return nil, fault.Wrapf(fault.StorageFailed, err, "%s: credentials", config.SettingsFile)
		}
		c, err := newKeptCredential(v)
		if err != nil {
			return nil, fault.Wrapf(fault.StorageFailed, err, "%s: credentials", config.SettingsFile)
		}
		list = append(list, c)
	}
	return list, nil
}
