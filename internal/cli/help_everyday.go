package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// commandGroup is a section of ace --help.
type commandGroup struct {
	title string
	names []string
}

// everydayCommands returns the commands that ace --help shows, in the order in which a
// new user needs them. The page must fit in 40 lines.
func everydayCommands() []commandGroup {
	return []commandGroup{
		{"Identity:", []string{"init", "identity", "publish", "status"}},
		{"Peers:", []string{"lookup", "connect", "pair", "join", "contact", "room"}},
		{"Messages:", []string{"send", "ask", "listen", "inbox", "read", "reply", "tui"}},
		{"Agents and relays:", []string{"profile", "mcp", "relay", "custody"}},
	}
}

// writeEveryday prints the rest of ace --help after its usage line.
func writeEveryday(w io.Writer, root *cobra.Command) {
	for _, group := range everydayCommands() {
		var items []helpItem
		for _, name := range group.names {
			if c, rest, err := root.Find([]string{name}); err == nil && len(rest) == 0 {
				items = append(items, helpItem{name, c.Short})
			}
		}
		writeSection(w, group.title, items)
	}

	fmt.Fprint(w, `
Try ace demo. If something fails, run ace doctor. All commands: ace help --all
`)
}

// job is a task that several commands can do.
type job struct {
	usual string // the command to prefer
	// when maps each command, including the usual one, to a sentence that says when to
	// use it. The sentence and the advice that whenToUse appends must fit on one line.
	when map[string]string
}

func jobs() []job {
	return []job{
		{"ace listen", map[string]string{
			"ace listen":       "Use it to receive in a terminal or with a handler.",
			"ace pull":         "Use it to fetch once, as from cron.",
			"ace wait message": "Use it when a script needs one message to continue.",
			"ace wait news":    "Use it to wake an agent when something happens.",
			"ace inbox":        "Use it to list messages; --follow also receives.",
			"ace tui":          "Use it to receive, read and answer by hand.",
			"ace mesh serve":   "Use it to receive over direct links too.",
		}},
		{"ace service install", map[string]string{
			"ace service install": "Use it to stay reachable without an open terminal.",
			"ace listen unit":     "Use it to install a systemd unit yourself.",
			"ace maintain":        "Use it from cron if you cannot run a service.",
		}},
		{"ace pair", map[string]string{
			"ace pair":           "Use it to invite a person to become your contact.",
			"ace contact invite": "Use it to invite a peer who has another ACE client.",
			"ace relay invite":   "Use it to admit a user to your relay, not as a contact.",
			"ace connect":        "Use it to ask a peer who is open to strangers.",
		}},
		{"ace contact revoke", map[string]string{
			"ace contact revoke": "Use it to end a contact but allow a new request.",
			"ace contact forget": "Use it if the peer may still write to you.",
			"ace contact block":  "Use it to refuse even new contact requests.",
			"ace contact erase":  "Use it to delete the peer's messages as well.",
		}},
	}
}

// whenToUse returns the line that says when to use a command and which command is the
// usual one for its job. It returns "" if no other command does the same job.
func whenToUse(c *cobra.Command) string {
	path := c.CommandPath()
	for _, j := range jobs() {
		switch when, ok := j.when[path]; {
		case ok && path == j.usual:
			return when + " It is the usual choice."
		case ok:
			return when + " Usually, use " + j.usual + "."
		}
	}
	return ""
}
