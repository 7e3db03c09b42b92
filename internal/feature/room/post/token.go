package post

import "github.com/ace-toolkit/ace/internal/feature/agents"

// token returns the name of the API token that makes the call, or "". That name distinguishes
// the callers that have no agent name.
func (tx Tx) token() string { return agents.TokenOf(tx.Context()) }

// recordToken stores which token has written a new post.
func (tx Tx) recordToken(p Post) error {
	if tx.token() == "" {
		return nil
	}
	return tx.Run("UPDATE post SET token = ? WHERE id = ?", tx.token(), p.IDFor(tx.Self))
}
