package mcp

import (
	"encoding/json"

	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// roundingWarning describes an integer of the argument body that changes on the wire, or
// returns "". It needs the raw arguments, because parsing has rounded the integer in args.
func roundingWarning(args arguments, raw []byte) string {
	var given struct{ Body json.RawMessage }
	if !args.has("body") || json.Unmarshal(raw, &given) != nil {
		return ""
	}

	var quoted string // see unquoteMembers
	if json.Unmarshal(given.Body, &quoted) == nil {
		return userinput.RoundingWarning([]byte(quoted))
	}
	return userinput.RoundingWarning(given.Body)
}
