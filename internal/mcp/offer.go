package mcp

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/token"
	"github.com/ace-toolkit/ace/internal/text/advice"
)

// offer has the actions that a caller may use, by tool. Instructions, descriptions and hints are
// written for a caller that has all of them, and lose the clauses that name another.
type offer map[string][]string

var (
	clausePattern = regexp.MustCompile(`(?s).*?(?:[.;] |\n|$)`)
	toolPattern   = regexp.MustCompile(`(?:action (\w+) of )?\b(ace_[a-z]+)\b`)
)

func (s *Server) offerTo(caller token.Token) offer {
	o := offer{}
	for _, t := range s.tools {
		for _, a := range t.actions {
			if s.permitAction(caller, t, a) == nil {
				o[t.name] = append(o[t.name], a.name)
			}
		}
	}
	return o
}

// filter returns text without the clauses that name a tool or an action that is not offered.
func (o offer) filter(text string) (kept string) {
	for _, clause := range clausePattern.FindAllString(text, -1) {
		if !slices.ContainsFunc(toolPattern.FindAllStringSubmatch(clause, -1), o.lacks) {
			kept += clause
		} else if before, cut := strings.CutSuffix(kept, "; "); cut { // the clause before takes over the punctuation
			kept = before + clause[len(strings.TrimRight(clause, ".; \n")):]
		}
	}
	return strings.TrimSpace(kept)
}

// lacks takes a match of toolPattern.
func (o offer) lacks(match []string) bool {
	actions := o[match[2]]
	return len(actions) == 0 || match[1] != "" && !slices.Contains(actions, match[1])
}

// reader returns the reader of advice in results and hints.
func (s *Server) reader() advice.Reader {
	return advice.Reader{Role: advice.Tool, Command: s.session.Command}
}

// adaptHint gives the error of a call a hint that its caller can follow.
func (s *Server) adaptHint(caller token.Token, err error) error {
	if hinted, ok := errors.AsType[*apperr.Hinted](err); ok && hinted.Advice != nil {
		if caller.Only != "" { // advice may name another room
			return apperr.SetHint(err, "tell the owner")
		}
		return apperr.Advise(err, s.reader(), *hinted.Advice)
	}
	if err == nil || caller.Name == "" {
		return err
	}

	hint := apperr.NewReport(err, "").Hint
	if offered := s.offerTo(caller).filter(hint); offered != hint {
		return apperr.SetHint(err, "%s", cmp.Or(offered, "correct the arguments, or tell your owner"))
	}
	return err
}

// describe returns the tools that are offered, as a client sees them.
func (o offer) describe(tools []tool) []*sdk.Tool {
	list := []*sdk.Tool{}
	for _, t := range tools {
		if len(o[t.name]) == 0 {
			continue
		}
		t.about, t.parameters = o.filter(t.about), slices.Clone(t.parameters)
		for i, p := range t.parameters {
			t.parameters[i].about = o.filter(p.about)
		}
		list = append(list, t.describe(slices.DeleteFunc(slices.Clone(t.actions), func(a action) bool { return !slices.Contains(o[t.name], a.name) })))
	}
	return list
}
