// Package app is the application layer that all front ends share. It finds and
// opens identities and applies the rules above the protocol: configuration, the
// owner's policy, receiving, upkeep and settling after a restore. The packages below this
// folder work on a session: send, peers, files and news.
//
// Start with [New] and [App.Open], which returns a [Session]. The package knows no
// command line and no terminal; it reaches the user through [UI].
package app
