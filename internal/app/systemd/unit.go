package systemd

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// maxFileBytes limits a unit file and an environment file.
const maxFileBytes = 1 << 20

// systemUnitPath lists the folders of system units, highest priority first.
const systemUnitPath = "/etc/systemd/system:/run/systemd/system:/usr/local/lib/systemd/system:/usr/lib/systemd/system:/lib/systemd/system"

// Service is the command line and the environment of an installed system service.
type Service struct {
	File string            // the unit file
	Args []string          // of ExecStart, including the program
	Env  map[string]string // from Environment and EnvironmentFile
	// Unreadable has the errors of the files that could not be read.
	Unreadable error
}

// FindService reads a system service and its drop-in files. It returns nil if the
// service is not installed. unitPath is the value of SYSTEMD_UNIT_PATH, which replaces
// the default folders, or precedes them if it ends with a colon.
//
// It expands the specifiers %S, %t, %E and %%. A path below %d or %t/credentials/%n is
// replaced by the file that LoadCredential copies there.
func FindService(name, unitPath string) *Service {
	if unitPath == "" || strings.HasSuffix(unitPath, ":") {
		unitPath += systemUnitPath
	}
	s := &Service{Env: map[string]string{}}
	dropIns := map[string]string{} // by file name
	for _, dir := range slices.Backward(filepath.SplitList(unitPath)) {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			s.File = filepath.Join(dir, name)
		}
		paths, _ := filepath.Glob(filepath.Join(dir, name+".d", "*.conf"))
		for _, path := range paths {
			dropIns[filepath.Base(path)] = path
		}
	}
	if s.File == "" {
		return nil
	}
	values := map[string][]string{}
	s.readUnit(s.File, values)
	for _, name := range slices.Sorted(maps.Keys(dropIns)) {
		s.readUnit(dropIns[name], values)
	}
	s.apply(values)
	return s
}

// ParseService returns the command line and the Environment settings in the text of one unit.
func ParseService(text string) *Service {
	s, values := &Service{Env: map[string]string{}}, map[string][]string{}
	addAssignments(text, values)
	delete(values, "EnvironmentFile")
	s.apply(values)
	return s
}

// readFile reads a unit file or an environment file. A link to /dev/null masks a file,
// which then counts as empty.
func readFile(path string) ([]byte, error) {
	if target, _ := filepath.EvalSymlinks(path); target == os.DevNull {
		return nil, nil
	}
	return userinput.ReadRegular(path, maxFileBytes)
}

func (s *Service) readUnit(path string, values map[string][]string) {
	text, err := readFile(path)
	s.Unreadable = errors.Join(s.Unreadable, err)
	addAssignments(string(text), values)
}

// addAssignments adds the assignments of a unit's [Service] section to values. An empty
// assignment clears the earlier ones.
func addAssignments(text string, values map[string][]string) {
	section := ""
	for _, line := range lines(text) {
		key, value, _ := strings.Cut(line, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		switch {
		case strings.HasPrefix(line, "["):
			section = line
		case section != "[Service]":
		case value == "":
			delete(values, key)
		default:
			values[key] = append(values[key], value)
		}
	}
}

func (s *Service) apply(values map[string][]string) {
	pairs := []string{"%%", "%", "%S", "/var/lib", "%t", "/run", "%E", "/etc"}
	for _, credential := range values["LoadCredential"] {
		if id, path, ok := strings.Cut(credential, ":"); ok {
			pairs = append([]string{"%d/" + id, path, "%t/credentials/%n/" + id, path}, pairs...) // before %t
		}
	}
	expand := strings.NewReplacer(pairs...).Replace
	for _, command := range values["ExecStart"] {
		s.Args = words(strings.ReplaceAll(expand(command), "$$", "$"), controlEscapes)
	}
	for _, assignment := range words(expand(strings.Join(values["Environment"], " ")), controlEscapes) {
		if name, value, ok := strings.Cut(assignment, "="); ok {
			s.Env[name] = value
		}
	}
	for _, file := range values["EnvironmentFile"] {
		path, optional := strings.CutPrefix(expand(file), "-")
		text, err := readFile(path)
		if !optional || !errors.Is(err, fs.ErrNotExist) {
			s.Unreadable = errors.Join(s.Unreadable, err)
		}
		for _, line := range lines(string(text)) {
			if name, value, ok := strings.Cut(line, "="); ok {
				s.Env[strings.TrimSpace(name)] = unquote(strings.TrimSpace(value))
			}
		}
	}
}

// lines returns the lines of a file without comments, with continuation lines joined.
func lines(text string) (all []string) {
	pending := ""
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") {
			continue
		}
		if start, continued := strings.CutSuffix(line, `\`); continued {
			pending += start + " "
			continue
		}
		all, pending = append(all, pending+line), ""
	}
	return all
}

// controlEscapes are the escapes of a unit that stand for another character.
var controlEscapes = map[rune]rune{'n': '\n', 'r': '\r', 't': '\t'}

// words splits text at white space outside quotes, and removes the quotes. A backslash
// escapes the next character, which is then replaced if it is in escapes.
func words(text string, escapes map[rune]rune) (all []string) {
	var word strings.Builder
	var quote rune
	escaped, quoted := false, false
	for _, r := range text + " " {
		switch {
		case escaped:
			word.WriteRune(cmp.Or(escapes[r], r))
			escaped = false
		case r == '\\':
			escaped = true
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote, quoted = r, true
		case quote != 0 || !unicode.IsSpace(r):
			word.WriteRune(r)
		case word.Len() > 0 || quoted:
			all, quoted = append(all, word.String()), false
			word.Reset()
		}
	}
	return all
}

// unquote returns the value of a line in an environment file.
func unquote(value string) string {
	if strings.HasPrefix(value, `"`) || strings.HasPrefix(value, "'") {
		return strings.Join(words(value, nil), " ")
	}
	return value
}
