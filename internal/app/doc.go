// Package app is the application layer that all front ends share. It finds and
// opens identities and applies the rules above the protocol: configuration, the
// owner's policy, peer resolution and settling after a restore.
//
// Start with [New] and [App.Open], which returns a [Session]. The package knows no
// command line and no terminal; it reaches the user through [UI].
package app
