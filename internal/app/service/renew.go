package service

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/sys/sysinfo"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// Renewal says how [Service.Renewed] updates a definition.
type Renewal struct {
	// Program, unless it is "", replaces an ace binary that is missing or is another file. The
	// programs of the service then also find it in their PATH.
	Program string
	// If Listener.RunsProgram is set, a sandboxed unit loses its sandbox, and gets the umask and
	// the variables of Listener that it lacks. No other field is used.
	Listener Listener

	stopTimeout time.Duration // the least time that the process gets to exit
	path        string        // the new value of PATH, or ""
}

// Renewed returns the installed definition as this release needs it. It keeps the flags, the
// handler and what the user has edited.
func (s Service) Renewed(r Renewal) (string, error) {
	old, err := os.ReadFile(s.Path())
	if err != nil {
		return "", fault.Wrap(fault.StorageFailed, err)
	}

	installed := s.Parse(string(old))
	r.path = installed.renewedPath(r.Program)
	if !isOtherBinary(installed.Program(), r.Program) {
		r.Program = ""
	}
	r.stopTimeout = s.StopTimeout()
	return s.renew(string(old), r)
}

// isOtherBinary reports whether the installed program is missing, or is a binary other than
// current. A script, or a name that the manager looks up, is the user's choice.
func isOtherBinary(installed, current string) bool {
	self, err := os.Stat(current)
	if err != nil || !filepath.IsAbs(installed) {
		return false
	}
	f, err := os.Open(installed)
	if err != nil {
		return true
	}
	defer f.Close()
	info, err := f.Stat()
	start, _ := io.ReadAll(io.LimitReader(f, 2)) // an unreadable file is no script
	return err == nil && !os.SameFile(info, self) && string(start) != "#!"
}

// Outdated says why the service of d does not run the current binary of ace, or returns "".
func (d Definition) Outdated(state State, current string) string {
	program := d.Program()
	if !filepath.IsAbs(program) {
		return ""
	}
	info, err := os.Stat(program)
	if err != nil {
		return "cannot start again, because its program is missing: " + termtext.Line(program)
	}
	if self, err := os.Stat(current); err == nil && self.Size() != info.Size() && isOtherBinary(program, current) {
		return "runs another version of ace: " + termtext.Line(program)
	}
	if changed, _ := sysinfo.ChangedAt(program); state.Phase == Running && state.Since > 0 && changed > state.Since {
		return "still runs a binary that has been replaced"
	}
	return ""
}

func (s systemd) renew(text string, r Renewal) (string, error) {
	if r.Program != "" {
		old, _ := execStart([]string{s.Parse(text).Program()}) // a failure matches nothing
		next, err := execStart([]string{r.Program})
		if err != nil {
			return "", err
		}
		text = strings.Replace(text, "\nExecStart="+old+" ", "\nExecStart="+next+" ", 1)
	}

	if r.path != "" {
		setting, err := unitVariable("PATH=" + r.path)
		if err != nil {
			return "", err
		}
		text = regexp.MustCompile(`(?m)^Environment=("PATH=([^"\\\n]|\\.)*"|PATH=\S*)\n`).ReplaceAllLiteralString(text, setting)
	}
	return renewUnit(raiseSeconds(text, `(?m)^TimeoutStopSec=(\d+)$`, r.stopTimeout), r.Listener)
}

func (d launchd) renew(text string, r Renewal) (string, error) {
	if r.Program != "" {
		text = strings.Replace(text, xmlElement("string", d.Parse(text).Program()), xmlElement("string", r.Program), 1)
	}
	if r.path != "" {
		setting := xmlElement("key", "PATH") + xmlElement("string", r.path)
		text = regexp.MustCompile(`<key>PATH</key>\s*<string>[^<]*</string>`).ReplaceAllLiteralString(text, setting)
	}
	if !strings.Contains(text, "<key>ProcessType</key>") {
		text = strings.Replace(text, "<key>RunAtLoad</key>", processType+"\n\t<key>RunAtLoad</key>", 1)
	}
	return raiseSeconds(text, `<key>ExitTimeOut</key>\s*<integer>(\d+)<`, r.stopTimeout), nil
}

// raiseSeconds raises the number in the group of pattern to least. It keeps 0, which both
// managers read as no limit.
func raiseSeconds(text, pattern string, least time.Duration) string {
	at := regexp.MustCompile(pattern).FindStringSubmatchIndex(text)
	if at == nil {
		return text
	}
	want := int(least / time.Second)
	if seconds, _ := strconv.Atoi(text[at[2]:at[3]]); seconds == 0 || seconds >= want {
		return text
	}
	return text[:at[2]] + strconv.Itoa(want) + text[at[3]:]
}

func renewUnit(old string, l Listener) (string, error) {
	unconfine := l.RunsProgram && systemd{}.Parse(old).Sandboxed
	var unit strings.Builder
	for line := range strings.Lines(old) {
		switch {
		case strings.HasPrefix(line, "WorkingDirectory=/"):
			unit.WriteString(strings.Replace(line, "=", "=-", 1))
		case unconfine && line == "NoNewPrivileges=yes\n":
			for _, v := range l.Env {
				if name, _, _ := strings.Cut(v, "="); strings.Contains(old, `Environment="`+name+"=") {
					continue
				}
				setting, err := unitVariable(v)
				if err != nil {
					return "", err
				}
				unit.WriteString(setting)
			}
			fmt.Fprintf(&unit, "UMask=%04o\n%s", l.umask(), noSandbox)
		case unconfine && slices.Contains(strings.SplitAfter("UMask=0077\n"+userSandbox, "\n"), line):
		default:
			unit.WriteString(line)
		}
	}
	return unit.String(), nil
}
