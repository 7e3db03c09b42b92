package journey

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// action is something that a person, an agent or the world can do.
type action struct {
	// line is how a step is printed and parsed. It has the placeholders of [placeholder]. Without
	// run, it must be "{who}$ COMMAND", where && separates commands. In a command, <word101>
	// stands for the ID of that message, <bob> for an ACE ID, <relay1> for a URL and ~ for the
	// home folder.
	line   string
	weight int
	cause  cause           // recorded for who and other before the action runs
	uses   string          // the commands that run has besides those in line, separated by commas
	when   func(call) bool // nil if the action is always possible
	run    func(call)
}

// placeholder matches the arguments of an action. {new} is a new word, and {word} an earlier one.
var placeholder = regexp.MustCompile(`\{(who|other|room|new|word|agent|days|minutes|relay)\}`)

// step is an action with its arguments.
type step struct {
	action *action
	args   map[string]string // by placeholder, with its braces
}

func (s step) String() string {
	return placeholder.ReplaceAllStringFunc(s.action.line, func(name string) string { return s.args[name] })
}

// commands returns the part of the line that is typed, or "".
func (s step) commands() string {
	_, commands, _ := strings.Cut(s.String(), "$ ")
	commands, _, _ = strings.Cut(commands, "  # ")
	return commands
}

func formatSteps(steps []step) string {
	var b strings.Builder
	for _, s := range steps {
		fmt.Fprintln(&b, s)
	}
	return b.String()
}

// parseSteps reads one step per line. Lines that start with # are comments.
func parseSteps(text string) (steps []step, err error) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		s, ok := parseStep(line)
		if !ok {
			return nil, fmt.Errorf("no action matches %q", line)
		}
		steps = append(steps, s)
	}
	return steps, nil
}

func parseStep(line string) (step, bool) {
	for _, a := range allActions() {
		names, literals := placeholder.FindAllString(a.line, -1), placeholder.Split(a.line, -1)
		pattern := "^" + regexp.QuoteMeta(literals[0])
		for i, name := range names {
			values := strings.Join(fixedValues[name], "|")
			if values == "" {
				values = wordPattern.String()
			}
			pattern += "(" + values + ")" + regexp.QuoteMeta(literals[i+1])
		}
		if match := regexp.MustCompile(pattern + "$").FindStringSubmatch(line); match != nil {
			s := step{a, map[string]string{}}
			for i, name := range names {
				s.args[name] = match[i+1]
			}
			return s, true
		}
	}
	return step{}, false
}

// fixedValues has the values of the placeholders other than words. A repeated value is more likely.
var fixedValues = map[string][]string{
	"{who}":     personNames,
	"{other}":   personNames,
	"{room}":    {"team", "team", "ops"},
	"{agent}":   {localAgent, remoteAgent},
	"{days}":    {"3", "9", "14", "14", "33"},
	"{minutes}": {"-4", "-2", "2", "4", "10"},
	"{relay}":   {"relay1", "relay2"},
}

// call is a step whose arguments are resolved in a world.
type call struct {
	step
	w          *world
	who, other *person
	room       string
	earlier    *message // of {word}
}

func (w *world) bind(s step) call {
	return call{s, w, w.person(s.args["{who}"]), w.person(s.args["{other}"]), s.args["{room}"], w.message(s.args["{word}"])}
}

func (c call) relay() *relay {
	return c.w.relays[slices.Index(fixedValues["{relay}"], c.args["{relay}"])]
}

func (c call) isPossible() bool {
	switch {
	case c.other != nil && c.other == c.who:
		return false
	case c.args["{word}"] != "" && (c.earlier == nil || c.earlier.id == "" || !c.earlier.entitled[c.who]):
		return false
	}
	return c.action.when == nil || c.action.when(c)
}

var (
	shellWord = regexp.MustCompile(`"[^"]*"|\S+`)
	reference = regexp.MustCompile(`<\w+>|^~`)
)

func splitWords(line string) []string {
	list := shellWord.FindAllString(line, -1)
	for i, word := range list {
		list[i] = strings.Trim(word, `"`)
	}
	return list
}

// typeLine runs the commands of the step's line, and reports whether all succeeded.
func (c call) typeLine() bool {
	for command := range strings.SplitSeq(c.commands(), " && ") {
		if !c.who.start(c.process(command)).ok() {
			return false
		}
	}
	return true
}

func (c call) process(command string) *process {
	p := &process{args: splitWords(command)}
	if agent, ok := strings.CutPrefix(p.args[0], "ACE_AGENT="); ok {
		p.agent, p.args = agent, p.args[1:]
	}
	p.args = p.args[1:]
	for i, arg := range p.args {
		p.args[i] = reference.ReplaceAllStringFunc(arg, c.resolve)
	}
	return p
}

func (c call) resolve(reference string) string {
	switch name := strings.Trim(reference, "<>"); {
	case name == "~":
		return c.who.machine.home
	case c.w.person(name) != nil:
		return c.w.person(name).id
	case strings.HasPrefix(name, "relay"):
		return c.relay().url()
	case c.earlier.room == "" && c.earlier.author != c.who:
		if hit, found := c.who.find(name); found {
			return hit.id()
		}
	}
	return c.earlier.id
}
