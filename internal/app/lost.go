package app

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/ace-toolkit/ace/core"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/keystore"
)

// CommandLine returns an ace command for a hint. It uses the data folder and
// configuration of this App, and acts as the named identity unless name is "". It omits
// a flag whose variable has the same value, and the name of the only identity unless the user gave it.
func (a *App) CommandLine(name, args string) string {
	if name != "" && a.Options.Identity == "" && a.IsOnlyIdentity(name) {
		name = ""
	}
	line := "ace"
	for _, flag := range [...]struct{ name, value, variable string }{
		{"home", a.Options.Home, "ACE_HOME"}, {"config", a.Options.ConfigFile, "ACE_CONFIG"}, {"as", name, ""},
	} {
		if flag.value != "" && (flag.variable == "" || flag.value != a.Options.Process.Env(flag.variable)) {
			line += " --" + flag.name + " " + view.ShellQuote(flag.value)
		}
	}
	return line + " " + args
}

// IsOnlyIdentity reports whether no other identity exists or is configured as the default.
func (a *App) IsOnlyIdentity(name string) bool {
	names, err := keystore.List(a.IdentitiesDir())
	return err == nil && slices.Equal(names, []string{name}) && cmp.Or(a.Config().DefaultIdentity, name) == name
}

// LostStoreHint names the commands that restore an identity's store or set it aside.
// The file's new name has the time in it, so that an earlier copy is not overwritten.
func (a *App) LostStoreHint(id *Identity) string {
	aside := id.StorePath() + ".old-" + strconv.FormatInt(a.Now(), 10)
	return "restore a backup made with --include store: " + a.CommandLine("", "identity backup restore FILE") +
		"; or start over without messages and contacts: mv " + view.ShellQuote(id.StorePath()) + " " + view.ShellQuote(aside)
}

// openEndpoint is [core.Open] with advice for a store that was emptied or removed.
func (a *App) openEndpoint(ctx context.Context, id *Identity, c core.Config) (*core.Endpoint, error) {
	endpoint, err := core.Open(ctx, c)
	if errors.Is(err, store.ErrEmptied) {
		return nil, apperr.SetHint(err, "%s", a.LostStoreHint(id))
	}
	if err == nil && endpoint.StoreRecreated() {
		a.Warn("the store of %s was removed, so it starts again without messages and contacts; to get them back from a backup: %s",
			id.Name, a.CommandLine("", "identity backup restore FILE --replace-store"))
	}
	return endpoint, err
}

// Command returns a command line for this identity. It has --as only where that is needed.
func (s *Session) Command(args string) string {
	name := s.Identity().Name
	if all, _ := s.app.Identities(); name == s.app.Config().DefaultIdentity || len(all) == 1 && s.app.Config().DefaultIdentity == "" {
		name = ""
	}
	return s.app.CommandLine(name, args)
}
