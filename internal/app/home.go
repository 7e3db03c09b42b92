package app

import (
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
)

// DataDir returns the folder of all state.
func (a *App) DataDir() string {
	if a.Options.Home != "" {
		return a.Options.Home
	}
	return filepath.Join(a.baseDir("XDG_DATA_HOME", ".local", "share"), "ace")
}

// ConfigDir returns the folder that holds the configuration of all programs.
func (a *App) ConfigDir() string { return a.baseDir("XDG_CONFIG_HOME", ".config") }

// baseDir returns a folder of the XDG base directory specification, which
// ignores relative values of its variables.
func (a *App) baseDir(variable string, below ...string) string {
	if dir := a.Options.Process.Env(variable); filepath.IsAbs(dir) {
		return dir
	}
	return filepath.Join(append([]string{a.homeDir()}, below...)...)
}

// homeDir returns $HOME, or the account's home if it is unset, as under a service
// manager, or closed to this user, as in a container that runs under another user ID.
// It never falls back to the current folder.
func (a *App) homeDir() string {
	if dir := a.Options.Process.Env("HOME"); filepath.IsAbs(dir) && syscall.Access(dir, 1 /* X_OK */) != syscall.EACCES {
		return dir
	}
	return AccountHome()
}

// AccountHome returns the home of the user's account, ignoring the environment.
func AccountHome() string {
	account, err := user.LookupId(strconv.Itoa(os.Getuid()))
	if err == nil && filepath.IsAbs(account.HomeDir) {
		return account.HomeDir
	}
	return "/"
}

// IdentitiesDir returns the folder that contains all identities.
func (a *App) IdentitiesDir() string { return filepath.Join(a.DataDir(), "identities") }

// IdentityDir returns the folder of the named identity.
func (a *App) IdentityDir(name string) string { return filepath.Join(a.IdentitiesDir(), name) }

// RecoveryPath returns an unused path for a new identity's next root, outside the
// identity's folder.
func (a *App) RecoveryPath(name string) string {
	dir := filepath.Join(a.ConfigDir(), "ace-recovery")
	var taken []string
	entries, _ := os.ReadDir(dir) // a missing folder counts as empty
	for _, e := range entries {
		taken = append(taken, e.Name())
	}
	file := name + ".next-root"
	for n := 2; slices.Contains(taken, file); n++ {
		file = name + "-" + strconv.Itoa(n) + ".next-root"
	}
	return filepath.Join(dir, file)
}
