package token

import "slices"

// maxNames limits [Token.Names].
const maxNames = 8

// AddName records a name of the conversation to which a token is confined. It does nothing if the
// token has the name or has been revoked. Codes: lock_busy, storage_failed.
func (f File) AddName(t Token, name string, now int64) error {
	if slices.Contains(t.Names, name) {
		return nil
	}
	return f.change(now, func(tokens []Token) ([]Token, error) {
		for i, stored := range tokens {
			if stored.SHA256 == t.SHA256 && !slices.Contains(stored.Names, name) {
				tokens[i].Names = append(stored.Names[max(0, len(stored.Names)+1-maxNames):], name)
			}
		}
		return tokens, nil
	})
}
