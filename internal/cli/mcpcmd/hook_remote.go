package mcpcmd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/mcp/clientconfig"
	"github.com/ace-toolkit/ace/internal/mcp/remotenews"
	"github.com/ace-toolkit/ace/internal/sys/sysinfo"
)

// maxToldBytes limits the file that lists the problems of which sessions were told.
const maxToldBytes = 16 << 10

// sessionOf returns what identifies this run of the client to a server, or "" if that is unknown.
// The event alone does not, because a resumed session keeps its ID.
func (h hook) sessionOf(event hookEvent) string {
	id, process := event.Session, h.clientProcess()
	if process != 0 && h.client == clientconfig.ClaudeCode { // one hook serves all sessions of the process
		id = ""
	}
	if process != 0 {
		host, _ := os.Hostname() // the start time almost always suffices
		id += fmt.Sprint(" ", host, " ", process, " ", sysinfo.StartOf(process))
	}
	if id == "" {
		return ""
	}
	return suite.Hex256([]byte(h.client + id))[:32]
}

// clientProcess returns the client's process if it has started the hook, directly or through a
// shell. Otherwise it returns 0.
func (h hook) clientProcess() int {
	named := map[string]string{clientconfig.ClaudeCode: "CLAUDE_PID", clientconfig.OpenCode: "OPENCODE_PID"}[h.client]
	for _, pid := range []int{os.Getppid(), sysinfo.ParentOf(os.Getppid())} {
		isCodex := h.client == clientconfig.Codex && strings.HasPrefix(filepath.Base(sysinfo.ArgumentsOf(pid)[0]), clientconfig.Codex)
		if isCodex || named != "" && h.a.IO.Env(named) == strconv.Itoa(pid) {
			return pid
		}
	}
	return 0
}

// remoteHook is the watcher of a hook with --http. Clients hide the failure of a hook that waits,
// so it gives each session one notice of each problem.
type remoteHook struct {
	*remotenews.Watcher
	toldFile string
	check    string // the command that shows the cause
}

// Wait is [remotenews.Watcher.Wait], and also returns after a notice of a problem.
func (r remoteHook) Wait(ctx context.Context, deliver func(news.Summary) error) error {
	r.GiveUp = func(p remotenews.Problem) bool {
		if r.Session == "" {
			return p == remotenews.WrongServer
		}
		return !r.wasTold(p)
	}
	err := r.Watcher.Wait(ctx, deliver)
	p := remotenews.ProblemOf(err)
	if p == "" || r.Session == "" || r.wasTold(p) || r.setTold(p) != nil { // without the record, each notice would cause the next
		return err
	}
	return deliver(news.Summary{Problem: fmt.Sprintf("new mail cannot wake you, because %s. Tell your user. This command shows the details: %s", p, r.check)})
}

func (r remoteHook) record(p remotenews.Problem) string {
	return suite.Hex256([]byte(r.Session + r.check + string(p)))[:32] + "\n"
}

func (r remoteHook) wasTold(p remotenews.Problem) bool {
	told, _ := os.ReadFile(r.toldFile) // there is none before the first problem
	return strings.Contains(string(told), r.record(p))
}

func (r remoteHook) setTold(p remotenews.Problem) error {
	_ = os.MkdirAll(filepath.Dir(r.toldFile), 0o700) // WriteFile reports a failure
	told, _ := os.ReadFile(r.toldFile)
	return os.WriteFile(r.toldFile, append(told[max(0, len(told)-maxToldBytes):], r.record(p)...), 0o600)
}
