package cli

// tokenCommands runs every subcommand of ace token and leaves no token.
func tokenCommands(do func(...string) string) {
	do("--as", "alice", "token", "create", "agent")
	do("--as", "alice", "token", "list")
	do("--as", "alice", "token", "revoke", "agent")
}
