package service

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/receiver"
)

// Role is what a service runs.
type Role string

// The roles. Those of the two servers are also their arguments of ace service.
const (
	RoleListener Role = "listener"
	RoleAPI      Role = "api"
	RoleWeb      Role = "web"
	RoleRelay    Role = "relay"
)

// Title names a service of this role in a sentence.
func (r Role) Title() string {
	switch r {
	case RoleListener:
		return "the background service"
	case RoleAPI:
		return "the API service"
	}
	return "the " + string(r) + " service"
}

// listenerStopTimeout is how long a manager waits for the service of an identity to exit.
const listenerStopTimeout = 30 * time.Second

// Service is a service of the user, which need not be installed.
type Service struct {
	Manager
	Role     Role
	Identity string // "" for a relay
	Data     string // the absolute data folder of ace, or of the relay
	// ByHand means that the user has saved the unit under a name of their own, as from ace
	// listen unit. The commands that install and uninstall do not find it.
	ByHand bool
}

// Service returns the service of a role for an identity in a data folder, or for the relay in it.
func (u User) Service(role Role, identity, data string) Service {
	data, _ = filepath.Abs(data) // installing reports a failure
	name := Name(identity, data)
	switch role {
	case RoleRelay:
		name = Name("relay", data)
	case RoleAPI, RoleWeb:
		name += "-" + string(role)
	}
	return Service{Manager: u.find(name), Role: role, Identity: identity, Data: data}
}

// Name returns the name of the service of an identity or a relay. It has a digest of the data
// folder, because each folder can have an identity of the same name.
func Name(name, data string) string {
	dir, _ := filepath.Abs(data) // installing reports a failure
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		dir = resolved
	}
	digest := sha256.Sum256([]byte(dir))
	return fmt.Sprintf("ace-%s-%x", name, digest[:3])
}

// Services returns the installed services of all identities and relays, the relays first. A
// unit that the user has saved by hand counts while it is enabled. Services runs no program.
func (u User) Services() (all []Service) {
	dir, ending := filepath.Split(u.find("").Path())
	entries, _ := os.ReadDir(dir) // the folder is missing until the first installation
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), ending)
		if !ok || !strings.HasPrefix(name, "ace") {
			continue
		}
		m := u.find(name)
		d := Read(m)
		identity, data := d.Flag("--as"), d.Flag("--home")
		if d.Role == RoleRelay {
			identity, data = "", d.Flag("--data")
		}
		if d.Role == "" || !filepath.IsAbs(data) || d.Role != RoleRelay && app.CheckName(identity) != nil {
			continue
		}
		s := u.Service(d.Role, identity, data)
		s.Manager, s.ByHand = m, s.Path() != m.Path()
		if _, err := os.Lstat(filepath.Join(dir, "default.target.wants", e.Name())); err == nil || !s.ByHand {
			all = append(all, s)
		}
	}
	slices.SortStableFunc(all, func(a, b Service) int { return strings.Compare(a.Identity, b.Identity) })
	return all
}

// State is the state that the manager reports, except that a process which is not ready yet
// counts as starting. launchd has no notion of readiness.
func (s Service) State(ctx context.Context) (State, error) {
	state, err := s.Manager.State(ctx)
	if _, ok := s.Manager.(launchd); ok && state.Phase == Running && !s.Ready(ctx) {
		state.Phase = Starting
	}
	return state, err
}

// Listener returns the process that listens for the service's identity, or nil. That process
// may have been started by hand.
func (s Service) Listener() *fault.Holder {
	state := receiver.Read(filepath.Join(s.Data, "identities", s.Identity, app.StoreFile), time.Now().Unix())
	if state == nil || !receiver.IsListener(&state.Holder) {
		return nil
	}
	return &state.Holder
}

// StopTimeout returns how long the process of an installed service may need to exit.
func (s Service) StopTimeout() time.Duration {
	if s.Role == RoleRelay {
		return RelayStopTimeout(Read(s).RelaySettings())
	}
	return listenerStopTimeout
}
