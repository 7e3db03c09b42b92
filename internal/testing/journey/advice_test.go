package journey

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli"
	"github.com/ace-toolkit/ace/internal/cli/command"
)

// commandNames lists all commands. A test of package cli keeps that table complete.
var commandNames = sync.OnceValue(func() (names []string) {
	for _, rule := range command.AgentRules() {
		names = append(names, rule.Command)
	}
	return names
})

// commandOf returns the longest command with which the arguments start, or "".
func commandOf(args []string) string {
	for n := min(3, len(args)); n > 0; n-- {
		if name := strings.Join(args[:n], " "); slices.Contains(commandNames(), name) {
			return name
		}
	}
	return ""
}

var helpTexts sync.Map // by command line

func helpText(line string) string {
	if text, ok := helpTexts.Load(line); ok {
		return text.(string)
	}
	var out strings.Builder
	cli.Run(context.Background(), strings.Fields(line), cli.IO{
		In: strings.NewReader(""), Out: &out, Err: &out, Getenv: func(string) (string, bool) { return "", false }, Unsetenv: func(string) {},
	})
	helpTexts.Store(line, out.String())
	return out.String()
}

var (
	// hintedCommand matches a command in prose, up to the punctuation or the conjunction that ends it.
	hintedCommand = regexp.MustCompile(`(?im)(run |see |try |with |use |fix: |hint: )?\bace (?:--(?:as|home) \S+ )*([a-z].*?)(?:[.,;:)](?: |$)| (?:or|and|then|to|if) |$)`)
	// anyCommand matches the prose after a "run ace" that stands for any command, or a verb with its object.
	anyCommand = regexp.MustCompile(`^(once|twice|again|within|on|in|at|there|here|as|for|from|with|since|after|before|regularly|while|[a-z]+s (the|a|it|its|your|this))\b`)
	flagName   = regexp.MustCompile(`(?:^| )(--[a-z-]+)`)
)

// checkHints checks that each command in an output exists, with its flags.
func (w *world) checkHints(source, text string) {
	for _, hint := range hintedCommand.FindAllStringSubmatch(text, -1) {
		name := commandOf(strings.Fields(hint[2]))
		if name == "" {
			if hint[1] != "" && !anyCommand.MatchString(hint[2]) { // without a verb, ace is the subject of a sentence
				w.report("advice", "a hint names no command", "%s prints %q", source, hint[0])
			}
			continue
		}
		own, _, _ := strings.Cut(hint[2], " ace ")
		for _, flag := range flagName.FindAllStringSubmatch(own, -1) {
			if flag[1] != "--help" && !strings.Contains(helpText(name+" --help")+helpText("help flags"), flag[1]) {
				w.report("advice", "a hint has an unknown flag", "%s prints %q", source, hint[0])
			}
		}
	}
}

type finding struct{ Code, Severity, Message, Fix, Advice string }

// isRefusedByPeerOf reports whether the fix of a finding names a peer that blocks or has revoked the person.
func (p *person) isRefusedByPeerOf(f finding) bool {
	return slices.ContainsFunc(p.w.events.of(endContact).towards(p).since(p.w.step), func(e *event) bool {
		digits := strings.TrimPrefix(e.who.id, "ace:sha256:")[:8]
		return strings.Contains(f.Fix, e.who.name) || strings.Contains(f.Fix, digits)
	})
}

// followDoctor runs the commands that ace doctor gives, until it has no warning with a command.
func (p *person) followDoctor() {
	refused := map[string]bool{} // by fix
	for round := 0; ; round++ {
		findings := query[struct{ Findings []finding }](p, "doctor").Findings
		fixable := false
		for _, f := range findings {
			p.w.checkHints("ace doctor", f.Fix+"\n"+f.Advice)
			switch {
			case f.Severity == "ok", f.Severity == "notice":
			case f.Fix == "" && f.Advice == "":
				p.w.report("advice", "doctor gives no next step for "+f.Code, "%s: %s", p, f.Message)
			case f.Fix == "":
			case refused[f.Fix] && p.isRefusedByPeerOf(f): // a block is secret, so only the fix can report it
				p.w.excuse(fixRefused, p, f.Code)
			case round == 3:
				p.w.report("advice", "the fix does not end the warning "+f.Code, "%s: %s (%s)", p, f.Message, f.Fix)
			default:
				fixable = true
				refused[f.Fix] = p.run(append(splitWords(f.Fix)[1:], "--yes")...).status == apperr.ExitNotAllowed
			}
		}
		if !fixable {
			return
		}
		p.w.advance(2 * minute)
		p.w.pullAll(p) // a fix may need an answer
		p.run("pull")
	}
}
