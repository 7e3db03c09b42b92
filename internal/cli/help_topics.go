package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/inspectcmd"
)

// topic is a help page that does not belong to a command.
type topic struct {
	name, short string
	manPage     string // file name in the manual
	write       func(w io.Writer, root *cobra.Command)
}

func topics() []topic {
	return []topic{
		{"flags", "Global flags, which every command accepts", "ace-flags.7", writeGlobalFlags},
		{"glossary", "Terms used in help and error messages", "ace-glossary.7", writeGlossary},
		{"config", "The configuration file", "ace-config.5", fixedText(configHelp)},
		{"environment", "Environment variables", "ace-environment.7", writeEnvironment},
		{"network", "Proxies and private certificate authorities", "ace-network.7", fixedText(networkHelp)},
		{"json", "Output for scripts", "ace-json.5", fixedText(jsonHelp)},
		{"exit-codes", "Exit statuses and their error codes", "ace-exit-codes.7", writeExitCodes},
		{"audit-events", "Events in the audit log", "ace-audit-events.7", inspectcmd.WriteAuditEvents},
		{"operations", "Running a relay in production", "ace-relay.8", fixedText(operationsHelp)},
	}
}

func fixedText(text string) func(io.Writer, *cobra.Command) {
	return func(w io.Writer, _ *cobra.Command) { fmt.Fprint(w, text) }
}

func writeGlobalFlags(w io.Writer, root *cobra.Command) {
	fmt.Fprintln(w, `Global flags can come before or after the command. Most also have an environment
variable; see ace help environment. A FILE or DIR may start with ~/. A DURATION
looks like 90s, 12h, 7d or "2 weeks".`)
	writeSection(w, "Global flags:", flagItems(root.PersistentFlags()))
}

func writeGlossary(w io.Writer, _ *cobra.Command) {
	fmt.Fprintln(w, "These terms appear in help and error messages.")
	writeSection(w, "Identities:", []helpItem{
		{"ACE ID", "The permanent name of an identity: ace:sha256: and 64 hex digits. The first 12 digits are enough for a known peer."},
		{"root key", "The key that controls an identity and authorises its signing key."},
		{"signing key", "The replaceable key that signs messages."},
		{"recovery key", "The protocol's next root. It replaces a lost or stolen root key, so keep it on another device."},
		{"key event log", "The signed history of an identity's keys, also called KEL."},
		{"descriptor", "A signed document with an identity's encryption key and relays."},
		{"card", "A public description of an identity, with a name and tags."},
	})
	writeSection(w, "Peers:", []helpItem{
		{"peer", "Another identity. Name it by petname, handle or ACE ID."},
		{"handle", "A public name at a relay, such as @bob@relay.example."},
		{"petname", "Your private name for a peer."},
		{"permit", "A signed, expiring permission to send messages to its issuer."},
	})
	writeSection(w, "Messages:", []helpItem{
		{"relay", "A server that queues packets until their recipient fetches them. Your home relay receives yours."},
		{"packet", "An encrypted and signed message."},
		{"receipt", "The recipient's signed statement that it accepted or rejected a message."},
		{"profile", "A set of message types, such as text or commerce."},
		{"thread", "A series of related messages between two identities."},
		{"quarantine", "Where ace keeps packets that it could not process and messages that your policy denied."},
	})
}

func writeExitCodes(w io.Writer, _ *cobra.Command) {
	fmt.Fprint(w, `The tens digit of the exit status is its category. 1x is a permanent failure, 2x
is a transient failure that you can retry, and 3x is a problem on this machine.

`)
	for _, row := range apperr.ExitTable() {
		fmt.Fprintln(w, view.Hang(fmt.Sprintf("%4d  ", row.Status), row.Meaning, helpWidth))
		var codes []string
		for _, code := range row.Codes {
			codes = append(codes, string(code))
		}
		if len(codes) > 0 {
			fmt.Fprintln(w, view.HangWords("        ", codes, helpWidth))
		}
	}
	fmt.Fprint(w, `
ace listen and ace relay serve exit with 0 when they shut down cleanly after a
signal. For details of an error code, run ace explain CODE.
`)
}

func writeEnvironment(w io.Writer, root *cobra.Command) {
	fmt.Fprintln(w, `Each flag that takes a value has a variable: ACE_ followed by the flag's name in
capitals, with _ for -. A flag overrides its variable, and a variable overrides
the configuration file. --yes, --json and the on/off flags of individual
commands have no variable.`)
	var items []helpItem
	root.PersistentFlags().VisitAll(func(f *pflag.Flag) {
		if command.HasEnv(f, true) {
			items = append(items, helpItem{command.EnvName(f.Name), flagItem(f).text})
		}
	})
	writeSection(w, "Variables for global flags:", items)
	writeSection(w, "Other variables:", []helpItem{
		{"ACE_PASSPHRASE", "the passphrase itself, as a last resort; ace removes it from its environment after reading it"},
		{"ACE_REGISTRATION_CODE", "the code for registering at a private relay; ace removes it from its environment after reading it"},
		{"ACE_RELAY_CONFIG", "configuration file of the relay on this machine"},
		{"ACE_RELAY_...", "a setting of that relay; limits.streams becomes ACE_RELAY_LIMITS_STREAMS"},
		{"ACE_MESSAGE_ID, ACE_FROM, ...", "set by ace listen --exec for its handler; never read as flags"},
		{"ACE_DEV_RELAY", "set by ace relay serve --dev --exec, so that its command finds that relay"},
		{"ACE_AGENT", "act as this named agent; see ace agent --help"},
		{"ACE_SENDER", "who sends, for the policy: owner, agent or handler; see ace help config"},
		{"ACE_FORCE_TTY", "treat standard output as a terminal with this many columns"},
		{"HTTPS_PROXY, NO_PROXY", "proxy for your home relay; see ace help network"},
		{"SSL_CERT_FILE, SSL_CERT_DIR", "trusted certificate authorities on Linux"},
		{"NO_COLOR", "disable colour, unless --color is always"},
		{"CLICOLOR_FORCE", "use colour without a terminal, unless NO_COLOR or --color disables it"},
		{"XDG_DATA_HOME", "parent of the ace data folder (default ~/.local/share)"},
		{"XDG_CONFIG_HOME", "folder that contains ace/config.toml (default ~/.config)"},
		{"XDG_RUNTIME_DIR", "folder in which a development relay records its address"},
	})
}

const jsonHelp = `With --json, a command prints its result as one JSON document on one line,
without a wrapper. ace listen, ace audit --follow and commands with several
targets print one line for each event or target.

Later releases may add members, but never change a member's name or type. A
member whose name ends in _at is a time in Unix seconds. Text chosen by a peer
or a relay is inside a member named untrusted.

  --fields a,b    print only these members; --fields help lists them
  --jq EXPR       filter the result; strings are printed without quotes
  --json-schema   print the JSON Schema of the result and exit

An error is one line on standard error: {"error":{...}}. Its members are code,
category (permanent, transient or local), retryable, exit, message and hint. It
may also have relay, retry_after_s, remote_code, holder and report_id. A stream
that fails also ends with an "error" event on standard output. A warning is
{"warning":"..."} on standard error.

The events of ace listen are ready, message, handled, handler_failed,
handler_skipped, rejected, receipt, contact_request, contact, connection,
upkeep, end and error. Each line that an --exec handler prints appears on
standard error as {"output":{...}}.
`
