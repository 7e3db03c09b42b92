//go:build !linux

package relaycmd

// keepReadAccess does nothing, because only systemd hides a folder from its owner.
func keepReadAccess() {}
