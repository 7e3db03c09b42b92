// Package mailboxcmd implements the commands that read and organise stored messages.
package mailboxcmd
