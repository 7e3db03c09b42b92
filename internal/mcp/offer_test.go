package mcp

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ace-toolkit/ace/internal/app/apperr"
)

var toolNamePattern = regexp.MustCompile(`\bace_[a-z]+\b`)

func TestDescriptionsNameOnlyWhatIsOffered(t *testing.T) {
	all := append(tools(), filesTool())
	for _, only := range all {
		o := offer{only.name: {only.actions[0].name}}
		list, err := json.Marshal(o.describe(all))
		if err != nil {
			t.Fatal(err)
		}

		for _, name := range toolNamePattern.FindAllString(string(list)+o.instructions(true), -1) {
			if name != only.name {
				t.Errorf("a caller with only %s reads of %s", only.name, name)
			}
		}
	}
}

func TestHintNamesOnlyWhatIsOffered(t *testing.T) {
	o := offer{"ace_send": {"send"}, "ace_network": {"peers"}}
	failed := errors.New("failed")
	typed := text("type", 1, "A type.").see("%s lists them.", aceIdentity)

	for want, err := range map[string]error{
		"nothing was queued":                        setHint(failed, say("nothing was queued"), say("use %s", aceNetwork.withAction("connect"))),
		"use the action peers of ace_network":       setHint(failed, say("call %s", aceIdentity), say("use %s", aceNetwork.withAction("peers"))),
		"correct the arguments, or tell your owner": setHint(failed, say("call %s", aceInbox)),
		"write to ace_team":                         setHint(failed, say("write to %s", "ace_team")),
		"the later hint":                            apperr.SetHint(setHint(failed, say("call %s", aceSend)), "the later hint"),
		"the first hint":                            defaultHint(apperr.SetHint(failed, "the first hint"), say("call %s", aceSend)),
		"type: A type.":                             typed.invalid("it is missing"),
	} {
		if got := apperr.NewReport(o.limitHint(err), "").Hint; got != want {
			t.Errorf("the hint is %q, want %q", got, want)
		}
	}
}

// A tool's name in the text of a hint would reach the callers that cannot use the tool.
func TestHintsNameToolsByReference(t *testing.T) {
	takeText := []string{"apperr.SetHint", "apperr.DefaultHint", "badArgument", "refuseConfined", "say"}
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}

	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}

		for node := range ast.Preorder(file) {
			call, isCall := node.(*ast.CallExpr)
			if isCall && slices.Contains(takeText, types.ExprString(call.Fun)) && toolNamePattern.MatchString(types.ExprString(call)) {
				t.Errorf("%s: %s", path, types.ExprString(call))
			}
		}
	}
}
