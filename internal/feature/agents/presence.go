package agents

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/internal/sys/suspend"
	"github.com/ace-toolkit/ace/internal/sys/sysinfo"
)

const (
	// presenceInterval is how often a waiting reader checks which instances run. A killed
	// process changes no file.
	presenceInterval = 500 * time.Millisecond
	// lapseInterval is how often a waiting reader checks for claims that have lapsed, in seconds.
	lapseInterval = 30
	// maxAncestors limits the search for the client of a command.
	maxAncestors = 32
)

// Instance is one run of an agent. It holds the lock of a file whose name is
// NAME@ID@CLIENT@RANDOM, so it ends with its process, however that exits.
type Instance struct {
	Name    string
	PID     int
	Command string
	Since   int64
	// Suspended says that a signal has stopped the process or its client, as Ctrl-Z does.
	Suspended bool

	id     string
	path   string   // of the locked file
	types  []string // see [Agent.OnlyTypes]
	client int      // the commands below this process act as the instance; 0 for none
}

// Kind says which other processes belong to an instance.
type Kind int

// The kinds of instances.
const (
	Alone  Kind = iota // no other process
	Server             // everything that its parent starts: a client's hooks and shell commands
	Parent             // everything that it starts: a listener's handlers
)

// Join makes the agent's name known, and makes it a running instance until leave is called.
// Its claims end then. Join does nothing for nil.
func (a *Agent) Join(ctx context.Context, kind Kind, command string, now int64) (leave func(), err error) {
	if a == nil {
		return func() {}, nil
	}
	isLocal := !strings.HasPrefix(command, TokenCommand(""))
	if err := a.registry.db(ctx, true, func(tx SQL) error { return addName(tx, a.name, isLocal) }); err != nil {
		return nil, err
	}
	random := hex.EncodeToString(suite.RandomBytes(8))
	self := Instance{Name: a.name, id: random}
	switch kind {
	case Parent:
		self.client = os.Getpid()
	case Server:
		if self.client = os.Getppid(); isSharedClient(self.client) {
			self.id = fmt.Sprintf("%s.%d", a.name, self.client)
		}
	}
	if err := os.MkdirAll(a.registry.dir, 0o700); err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	// The file gets its name once it is locked, because readers delete unlocked files.
	draft, path := filepath.Join(a.registry.dir, "."+random), filepath.Join(a.registry.dir, fmt.Sprintf("%s@%s@%d@%s", a.name, self.id, self.client, random))
	lock, err := ownerfile.Acquire(draft, command, now)
	if err != nil {
		return nil, err
	}
	if len(a.types) > 0 {
		err = os.WriteFile(a.registry.typesFile(random), []byte(strings.Join(a.types, "\n")), 0o600)
	}
	if err == nil {
		err = os.Rename(draft, path)
	}
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, errors.Join(err, lock.Release(), os.Remove(draft)))
	}
	a.joined.Store(&self)
	return func() {
		a.joined.Store(nil)
		os.Remove(path) // otherwise the next reader deletes it
		os.Remove(a.registry.typesFile(random))
		lock.Release()
	}, nil
}

// typesFile returns the file that lists the types of an instance. One that takes all has none.
func (r *Registry) typesFile(random string) string { return filepath.Join(r.dir, random+".types") }

// isSharedClient reports whether a process is the app server of Codex. It starts a server
// and the hooks for each of its sessions, and nothing shows which belong together. Its
// servers of one name are therefore one instance.
func isSharedClient(pid int) bool { return slices.Contains(sysinfo.ArgumentsOf(pid), "app-server") }

// running returns the running instances, oldest first.
func (r *Registry) running() (list []Instance, err error) {
	entries, err := os.ReadDir(r.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	for _, entry := range entries {
		parts, path := strings.Split(entry.Name(), "@"), filepath.Join(r.dir, entry.Name())
		if len(parts) != 4 {
			continue
		}
		switch holder, held, err := ownerfile.Held(path); {
		case err != nil:
			return nil, err
		case held && holder != nil:
			client, _ := strconv.Atoi(parts[2])            // 0 is no client
			types, _ := os.ReadFile(r.typesFile(parts[3])) // without the list, mail waits for the agent
			list = append(list, Instance{
				Name: parts[0], PID: holder.PID, Command: holder.Command, Since: holder.Since, Suspended: suspend.Stopped(holder.PID) || client > 0 && suspend.Stopped(client),
				id: parts[1], path: path, types: strings.Fields(string(types)), client: client,
			})
		case !held:
			os.Remove(path) // no process uses the name again
			os.Remove(r.typesFile(parts[3]))
		}
	}
	slices.SortStableFunc(list, func(a, b Instance) int { return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.PID, b.PID)) })
	return list, nil
}

// TokenCommand returns the Command of the instances that a server runs for a token.
func TokenCommand(token string) string { return "token " + token }

// EndToken ends the instances of a revoked token, and with them its claims.
func (r *Registry) EndToken(token string) error {
	running, err := r.running()
	for _, i := range running {
		if i.Command != TokenCommand(token) {
			continue
		}
		if failed := os.Remove(i.path); !errors.Is(failed, fs.ErrNotExist) {
			err = cmp.Or(err, fault.Wrap(fault.StorageFailed, failed))
		}
	}
	return err
}

// instanceAmong returns the ID of the instance as which the agent acts, or "" for none. A
// command that has not joined acts as the instance of the client that has started it.
func (a *Agent) instanceAmong(running []Instance) string {
	if self := a.joined.Load(); self != nil {
		return self.id
	}
	own := ofClient(slices.DeleteFunc(slices.Clone(running), func(i Instance) bool { return i.Name != a.name }))
	if len(own) == 0 {
		return ""
	}
	return own[len(own)-1].id
}

// ofClient returns the instances of the nearest ancestor of this process that has any.
func ofClient(running []Instance) (own []Instance) {
	for pid, n := os.Getppid(), 0; pid > 0 && n < maxAncestors && len(running) > 0 && len(own) == 0; pid, n = sysinfo.ParentOf(pid), n+1 {
		own = slices.DeleteFunc(slices.Clone(running), func(i Instance) bool { return i.client != pid })
	}
	return own
}

// ProjectName returns the name of the agent whose client has started this command in a folder,
// which may be below the project's. Without such a client, it is that of the folder.
func (r *Registry) ProjectName(folder string) string {
	running, _ := r.running() // the agent's first read reports the error
	own := ofClient(running)
	for dir := folder; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if name := FolderName(dir); slices.ContainsFunc(own, func(i Instance) bool { return i.Name == name }) {
			return name
		}
	}
	if len(own) == 1 {
		return own[0].Name
	}
	return FolderName(folder)
}

// IsRunning reports whether the agent has joined, or its client has a running server.
func (a *Agent) IsRunning() bool {
	v, err := a.view()
	return err == nil && v.instance != ""
}

// Presence returns a text that changes when an instance or a lease starts or ends, and when a
// claim may have lapsed. It is "" for nil.
func (a *Agent) Presence() string {
	if a == nil {
		return ""
	}
	v, err := a.registry.view()
	if len(v.running) < 2 { // there is no other claim
		v.now = 0
	}
	return fmt.Sprint(v.running, v.leases, v.now/lapseInterval, err) // the next read reports the error
}

// Changes returns a channel that receives a value when changes does, and when [Agent.Presence]
// changes, which may pass mail to this agent. It is closed after changes is.
func (a *Agent) Changes(changes <-chan struct{}) <-chan struct{} {
	if a == nil {
		return changes
	}
	merged, last := make(chan struct{}, 1), a.Presence()
	go func() {
		defer close(merged)
		for tick := time.Tick(presenceInterval); ; {
			select {
			case _, open := <-changes:
				if !open {
					return
				}
			case <-tick:
				before := last
				if last = a.Presence(); last == before {
					continue
				}
			}
			if len(merged) == 0 {
				merged <- struct{}{} // does not block: there is no other sender
			}
		}
	}()
	return merged
}
