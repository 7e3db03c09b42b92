package mcpcmd

import (
	"os"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

const filesUsage = "let the agent send files from `FOLDER`, and save received ones there"

// filesFolder returns the absolute path of the folder that --files names, or "" without
// the flag. It refuses a folder through which the agent could reach keys or the policy.
func filesFolder(a *command.Invocation, typed string) (string, error) {
	if typed == "" {
		return "", nil
	}
	path, err := a.Path(typed)
	if err != nil {
		return "", err
	}
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return "", apperr.SetHint(apperr.Usagef("--files: %s is not a folder", path), "create the folder first")
	}
	private := []string{a.DataDir(), a.ConfigDir(), a.Options.ConfigFile, a.Options.Passphrase.File}
	if id, err := a.CurrentIdentity(); err == nil { // the caller reports a missing identity
		private = append(private, a.ConfiguredSource(id.Name).File)
	}
	for _, other := range private {
		if other, err := a.Path(other); err == nil && other != "" && (ownerfile.Contains(path, other) || ownerfile.Contains(other, path)) {
			return "", apperr.SetHint(apperr.Usagef("--files: %s overlaps with %s, which holds keys or settings", absolute(path), absolute(other)),
				"name a separate folder for the agent")
		}
	}
	return absolute(path), nil
}
