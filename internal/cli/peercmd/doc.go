// Package peercmd implements the commands that find peers and manage contacts.
package peercmd
