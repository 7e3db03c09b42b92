package cli

const configHelp = `The configuration is TOML. ace reads /etc/ace/config.toml, then ace/config.toml
in $XDG_CONFIG_HOME (default ~/.config), then the file given with --config. A
later file overrides earlier ones key by key. Keys are lower case, and an
unknown key is an error. To view or change settings, see ace config --help.

  default_identity = "ops"           # default for --as
  relay = "https://relay.example"    # home relay of new identities
  timeout = "30s"                    # default for --timeout
  time = "rfc3339"                   # default for --time
  utc = true                         # default for --utc
  color = "auto"                     # default for --color

  [passphrase]                       # where the passphrase comes from
  source = "command"                 # prompt, file, command or none
  command = ["pass", "show", "ace"]  # or: file = "/path"
  timeout = "5s"                     # time limit for the command

  [network]                          # see ace help network
  proxy = "http://proxy:3128"        # for the home relay; overrides HTTPS_PROXY
  peer_proxy = "http://proxy:3128"   # for the relays of peers
  ca_file = "/etc/ace/ca.pem"        # additional certificate authorities

  [accept]                           # accept contact requests automatically
  "ace:text:1" = { digest = "..." }  # ace profile show prints the digest

  [audit]                            # how much of the audit log to keep
  age = "90d"
  rows = 100000

  [inbox]                            # how long to keep messages marked as read
  keep = "365d"                      # at least 14d; the default is forever

  [tui]                              # settings of ace tui
  theme = "auto"                     # auto, dark, light or ansi
  ascii = false                      # draw with ASCII characters only
  linear = false                     # line by line, for screen readers
  mouse = false                      # use clicks and the wheel
  bell = false                       # ring when a message or request arrives
  clipboard = false                  # allow copying with OSC 52
  keys = { archive = ["e", "f8"] }   # ? in the TUI lists the commands

  [policy]                           # which messages may go out and come in
  approval_ttl = "24h"               # how long a message waits for approval
  rules = [                          # the first matching rule decides
    { type = "ace:text:1", peer = "bob", do = "allow" },
    { type = "ace:commerce:*", do = "ask" },
    { peer = "@mallory@relay.example", do = "deny" },
    { direction = "in", peer = "@mallory@relay.example", do = "deny" },
  ]

  [identities.ops]                   # settings for one identity
  relay = "https://relay.example"    # home relay
  passphrase = { source = "file", file = "/path" }
  policy = { rules = [] }            # replaces [policy]

POLICY RULES
A rule applies to outgoing messages, or to incoming ones with direction = "in".
Omit type to match every type, and peer to match every peer. A message that
matches no rule is allowed. Rules apply once, when a message is queued or
received.

  allow  Lets the message through.
  ask    Holds an outgoing message as pending_approval. It is not encrypted,
         signed or passed to a relay until you run ace outbox approve. It is
         rejected when approval_ttl expires.
  deny   Refuses to queue an outgoing message. An incoming message goes to the
         quarantine, and its sender still gets a receipt. Move it to the inbox
         with ace quarantine release.

A rule is invalid if it has an unknown key, action, type or peer, or an empty
peer, type or direction. No message goes out or comes in until you correct it.

ACCEPTING CONTACT REQUESTS
Each entry in [accept] needs the digest of its profile. An entry matches no
request if the profile is disabled or has a different digest. ace doctor reports
such entries.

RELOADING
A running ace listen applies changes to [accept], [audit], [inbox] and the rules
within a few seconds. Other changes need a restart. If the changed file is
invalid, the listener prints a warning and keeps its previous settings.
`
