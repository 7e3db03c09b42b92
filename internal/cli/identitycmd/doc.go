// Package identitycmd implements the commands that create, publish, rotate, back up
// and recover an identity.
package identitycmd
