package cli

// tokenCommands runs every subcommand of ace token and ace agent, and leaves no token or agent.
func tokenCommands(do func(...string) string) {
	do("--as", "alice", "token", "create", "agent", "--agent", "back")
	do("--as", "alice", "agent", "list")
	do("--as", "alice", "agent", "forget", "back")
	do("--as", "alice", "token", "list")
	do("--as", "alice", "token", "revoke", "agent")
}
