package agents

import (
	"context"
	"slices"
	"strings"
)

// Token is what the routing needs to know of a valid API token.
type Token struct {
	Name  string
	Agent string // "" for none
	Only  string // the conversation to which it is confined, or ""
}

func (t Token) mayRead(r route) bool { return t.Only == "" || t.Only == r.conversation }

// mayRead reports false if an instance is that of a token which may not read a message.
func (v view) mayRead(i Instance, r route) bool {
	name, isToken := strings.CutPrefix(i.Command, TokenCommand(""))
	return !isToken || !slices.ContainsFunc(v.tokens(), func(t Token) bool { return t.Name == name && !t.mayRead(r) })
}

// isShutOut reports whether an agent runs only through tokens, none of which may read a message.
func (v view) isShutOut(agent string, r route) (shutOut bool) {
	if r.isLocal {
		return false
	}
	for _, t := range v.tokens() {
		if t.Agent == agent && t.mayRead(r) {
			return false
		}
		shutOut = shutOut || t.Agent == agent
	}
	return shutOut
}

// Conversations returns those to which the tokens of an agent are confined.
func (r *Registry) Conversations(agent string) (list []string) {
	for _, t := range r.Tokens() {
		if t.Agent == agent && t.Only != "" {
			list = append(list, t.Only)
		}
	}
	return list
}

type tokenKey struct{}

// WithToken returns a context whose calls write as the API token with a name.
func WithToken(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, tokenKey{}, name)
}

// TokenOf returns the name that [WithToken] has set, or "".
func TokenOf(ctx context.Context) string {
	name, _ := ctx.Value(tokenKey{}).(string)
	return name
}
