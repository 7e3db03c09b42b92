// Package inspectcmd implements the commands that inspect and verify protocol
// objects, profiles and the audit log.
package inspectcmd
