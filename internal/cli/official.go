package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// officialEquivalent returns our form of a command of the official ACE command line,
// which is also named ace, or "" if it has no such command.
func officialEquivalent(command string) string {
	return map[string]string{
		"network":                 "ace publish, card set, find, lookup, connect, contact or profile",
		"network accept":          "ace contact accept PEER",
		"network block":           "ace contact block PEER",
		"network configure":       "ace card set",
		"network connect":         "ace connect PEER",
		"network discover":        "ace find",
		"network import":          "ace contact import FILE",
		"network install-profile": "ace profile install FILE",
		"network invite":          "ace contact invite PEER",
		"network lookup":          "ace lookup PEER",
		"network peers":           "ace contact list",
		"network profiles":        "ace profile list",
		"network publish":         "ace publish",
		"network reject":          "ace contact reject PEER",
		"network requests":        "ace contact requests",
		"network unblock":         "ace contact unblock PEER",

		"key":           "ace identity show, rotate, delegate or recover",
		"key delegate":  "ace identity delegate",
		"key next-root": "ace identity next-root -o FILE",
		"key recover":   "ace identity recover --next-root FILE",
		"key rotate":    "ace identity rotate",
		"key show":      "ace identity show",

		"threads":        "ace thread list, or ace thread show ID",
		"inbox ack":      "ace ack MESSAGE_ID",
		"delegation add": "ace delegation publish FILE",
	}[command]
}

// explainOfficial replaces a usage error with our equivalent if the command line was
// one of the official tool. cmd is the command that rejected it.
func explainOfficial(cmd *cobra.Command, err error) error {
	if err == nil || cmd == nil || apperr.ExitOf(err) != apperr.ExitUsage {
		return err
	}
	words := append(strings.Fields(cmd.CommandPath())[1:], cmd.Flags().Args()...)
	for n := min(len(words), 2); n > 0; n-- {
		typed := strings.Join(words[:n], " ")
		if ours := officialEquivalent(typed); ours != "" {
			return apperr.SetHint(apperr.Usagef("ace %s belongs to the official ACE command line, which is another program", typed), "use %s", ours)
		}
	}
	return err
}
