package post

import "context"

type tokenKey struct{}

// WithToken returns a context whose calls write and withdraw posts as the API token with a name.
// That name distinguishes the callers that have no agent name.
func WithToken(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, tokenKey{}, name)
}

func (tx Tx) token() string {
	name, _ := tx.Context().Value(tokenKey{}).(string)
	return name
}

// recordToken stores which token has written a new post.
func (tx Tx) recordToken(p Post) error {
	if tx.token() == "" {
		return nil
	}
	return tx.Run("UPDATE post SET token = ? WHERE id = ?", tx.token(), p.IDFor(tx.Self))
}
