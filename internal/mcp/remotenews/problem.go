package remotenews

import "errors"

// Problem is a reason why a hook cannot work. Its text may reach a model with the user's authority,
// so it has nothing that a server wrote.
type Problem string

// The problems. Only the last two can end by themselves.
const (
	NoToken     Problem = "the hook's environment has no token in ACE_MCP_TOKEN"
	Refused     Problem = "the server refuses the hook's token, which may be revoked, expired or for another server"
	WrongServer Problem = "the hook's URL does not lead to a server of ace"
	Unreachable Problem = "the hook cannot connect to its server"
)

type problemError struct {
	error
	problem Problem
}

func (e problemError) Unwrap() error { return e.error }

// ProblemOf returns the problem that an error of a [Watcher] shows, or "".
func ProblemOf(err error) Problem {
	e, _ := errors.AsType[problemError](err)
	return e.problem
}
