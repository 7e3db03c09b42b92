// Package messagecmd implements the commands that send, fetch and track messages.
package messagecmd
