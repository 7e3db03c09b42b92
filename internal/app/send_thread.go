package app

import (
	"slices"

	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/profile/task"
)

// threadTypes returns the message types that need a thread: those of commerce and
// of tasks.
func threadTypes() []string { return slices.Concat(commerce.Rule{}.Types(), task.Rule{}.Types()) }

// NeedsThread reports whether a full message type belongs to a commerce thread or a task.
func NeedsThread(messageType string) bool { return slices.Contains(threadTypes(), messageType) }

func opensThread(messageType string) bool {
	return messageType == commerce.RFQ || messageType == task.Invite
}

// referenceMember returns the name of the body member that ties a message to the
// state of its thread, or "" if the type has none.
func referenceMember(messageType string) string {
	if _, ok := (task.Status{}).VersionFor(messageType); ok {
		return "version"
	}
	member, _ := commerce.Reference(messageType, profile.Thread{})
	return member
}
