package mcp

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/token"
)

// offer has the actions that a caller may use, by tool. Instructions, descriptions and hints are
// written for a caller that has all of them, and lose the clauses that name another.
type offer map[string][]string

var (
	clausePattern  = regexp.MustCompile(`(?s).*?(?:[.;] |\n|$)`)
	toolPattern    = regexp.MustCompile(`(?:action (\w+) of )?\b(ace_[a-z]+)\b`)
	commandPattern = regexp.MustCompile(`\bace [a-z]`)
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

// hint is filter for the hint of an error. It marks a shell command as a step for the owner,
// because the caller of a token has no identity on its machine.
func (o offer) hint(text string) string {
	var marked strings.Builder
	forOwner := false
	for _, clause := range clausePattern.FindAllString(o.filter(text), -1) {
		if forOwner = forOwner || strings.Contains(clause, "the owner"); !forOwner && commandPattern.MatchString(clause) {
			clause, forOwner = "for your owner: "+clause, true
		}
		marked.WriteString(clause)
	}
	return cmp.Or(marked.String(), "correct the arguments, or tell your owner")
}

// adaptHint gives the error of a token's call a hint that its caller can follow.
func (s *Server) adaptHint(caller token.Token, err error) error {
	if err == nil || caller.Name == "" {
		return err
	}
	if hint := apperr.NewReport(err, "").Hint; hint != "" {
		if adapted := s.offerTo(caller).hint(hint); adapted != hint {
			return apperr.SetHint(err, "%s", adapted)
		}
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
