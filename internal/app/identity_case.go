package app

import (
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// checkSpelling refuses a name that differs in case from its folder. A case-insensitive
// disk would open that folder, but the owner's policy and settings are looked up by name.
func (a *App) checkSpelling(name string) error {
	folders, _ := os.ReadDir(a.IdentitiesDir()) // opening the identity reports a failure
	if slices.ContainsFunc(folders, func(f fs.DirEntry) bool { return f.Name() == name }) {
		return nil
	}
	if i := slices.IndexFunc(folders, func(f fs.DirEntry) bool { return strings.EqualFold(f.Name(), name) }); i >= 0 {
		return apperr.SetHint(fault.New(fault.IdentityUnavailable, "there is no identity %q in %s", name, a.DataDir()),
			"names are case-sensitive; use %s", folders[i].Name())
	}
	return nil
}
