package deal

import (
	"slices"
	"strconv"

	"github.com/ace-toolkit/ace/core/profile/commerce"
	"github.com/ace-toolkit/ace/core/profile/task"
	"github.com/ace-toolkit/ace/core/wire"
)

var reason = Field{Path: "reason", Label: "Reason", Optional: true}

var taskForms = []Form{
	{Type: task.Invite, Title: "Invite to a task", Fields: []Field{
		{Path: "title", Label: "Title", Example: "what is to be done"},
		{Path: "description", Label: "Description", Optional: true},
		{Path: "terms", Label: "Terms", Example: "your first proposal", Optional: true},
	}},
	{Type: task.Accept, Title: "Accept the proposal", Fields: []Field{reason}},
	{Type: task.Reject, Title: "Reject the proposal", Fields: []Field{reason}},
	{Type: task.Proposal, Title: "Make a proposal", Fields: []Field{{Path: "terms", Label: "Terms"}}},
	{Type: task.Confirm, Title: "Confirm that it is done", Fields: []Field{{Path: "summary", Label: "Summary", Optional: true}}},
	{Type: task.Cancel, Title: "Cancel the task", Fields: []Field{reason}},
}

// InviteForm returns the form that starts a task.
func InviteForm() Form { return taskForms[0] }

// FormsFor returns the forms of those moves that a party may make.
func FormsFor(moves []commerce.Move, role commerce.Role) []Form {
	var list []Form
	for _, move := range moves {
		for _, f := range forms {
			if move.By == role && f.Type == move.Type {
				list = append(list, f)
			}
		}
	}
	return list
}

// VersionLabel is the label of the term that states a proposal's version.
const VersionLabel = "Version"

// versionTerms returns the proposal version that a task message states. An invite
// with terms is version 1.
func versionTerms(messageType string, body wire.Value) []Term {
	if !slices.Contains(task.Rule{}.Types(), messageType) {
		return nil
	}
	version, stated := get(body, "version").AsInt()
	if _, terms := body.Get("terms"); terms && !stated {
		version, stated = 1, true
	}
	if !stated {
		return nil
	}
	return []Term{{Label: VersionLabel, Value: strconv.FormatInt(version, 10)}}
}
