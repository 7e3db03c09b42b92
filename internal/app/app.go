package app

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/relayclient"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/sys/progress"
	"github.com/ace-toolkit/ace/internal/sys/suspend"
	"github.com/ace-toolkit/ace/keystore"
)

// Options select the state that an [App] works on and describe its process.
type Options struct {
	Home          string                  // data folder; "" selects the XDG default
	Identity      string                  // identity to act as; "" selects the default one
	ConfigFile    string                  // an additional configuration file, which must exist
	Relay         string                  // overrides the home relay: a URL or "dev"
	Timeout       time.Duration           // limit for network operations; 0 means none
	TotalTimeout  bool                    // Timeout also counts the time in which a request moves bytes
	Passphrase    config.PassphraseSource // overrides the configured source
	AllowLoopback bool                    // allows http relays on this machine
	Command       string                  // shown to other processes as the holder of locks

	// OnEndedContact, if not nil, is called before a request for a contact that the owner has ended.
	OnEndedContact func()
	// Agent is the name of the agent as which the process acts, [ProjectAgent], or "".
	Agent string
	// RegistrationCode admits a new identity to the private relay that it names.
	RegistrationCode relayapi.RegistrationCode

	// Process provides the environment and streams. The zero value selects those
	// of the running process.
	Process config.Process
	// Now returns Unix seconds. Nil selects the system clock.
	Now func() int64
	// WithTimeout replaces [context.WithTimeoutCause] in [App.Deadline], if not nil.
	WithTimeout TimeoutFunc
	// Suspend, if not nil, makes a session release the receive role before Ctrl-Z
	// stops the process.
	Suspend *suspend.Gate
	// AdminSocket, if not nil, returns the path of the admin socket of the user's own relay, or "".
	AdminSocket func() string
	// BeforeUnlock, if not nil, is called before an identity's keys are read.
	BeforeUnlock func()
	// OnOpen, if not nil, is called after an identity has been opened.
	OnOpen func(s *Session, relay string)
	// OnClose, if not nil, is called before a session is closed, unless [Session.Run] has
	// used it.
	OnClose func(s *Session)
	// Background, if not nil, starts work that lasts as long as a session. [Session.Close]
	// calls stop while the endpoint is still open.
	Background func(s *Session) (stop func())
	// OnRequest, if not nil, is called after each request to a relay.
	OnRequest func(relayclient.Exchange)
}

// App finds, configures and opens the identities of one data folder.
type App struct {
	// Options must not change while a session is open.
	Options Options

	ui     UI
	loaded atomic.Pointer[config.Config]

	given givenKeys

	proxyWarned       atomic.Bool // an invalid proxy variable was reported
	usedEnvPassphrase atomic.Bool // the last passphrase came from ACE_PASSPHRASE, which is unset by now
}

// New returns an App that has read the configuration files.
func New(o Options, ui UI) (*App, error) {
	a := Unconfigured(o, ui)
	if faults := a.LoadConfig(); len(faults) > 0 {
		return nil, faults[0]
	}
	return a, nil
}

// Unconfigured returns an App that has read no file yet. The caller completes
// its Options and then calls [App.LoadConfig].
func Unconfigured(o Options, ui UI) *App {
	if o.Process.Getenv == nil {
		o.Process = config.CurrentProcess()
	}
	if o.Now == nil {
		o.Now = func() int64 { return time.Now().Unix() }
	}
	a := &App{Options: o, ui: ui}
	a.loaded.Store(&config.Config{})
	return a
}

// Now returns the current time in Unix seconds.
func (a *App) Now() int64 { return a.Options.Now() }

// Config returns the configuration in force. The caller must not change it.
func (a *App) Config() *config.Config { return a.loaded.Load() }

// LoadConfig reads the configuration files. It returns one error for each file
// that is invalid; the other files take effect.
func (a *App) LoadConfig() []error {
	c, faults := a.ParseConfig()
	a.loaded.Store(&c)
	return faults
}

func (a *App) ParseConfig() (c config.Config, faults []error) {
	for _, path := range a.ConfigFiles() {
		err := c.Read(path)
		optional := errors.Is(err, fs.ErrNotExist) && path != a.Options.ConfigFile
		if err != nil && !optional {
			faults = append(faults, err)
		}
	}
	return c, faults
}

// Identities returns the names of the identities in the data folder.
func (a *App) Identities() ([]string, error) { return keystore.List(a.IdentitiesDir()) }

// ConfigFiles returns the configuration files, the most specific last.
func (a *App) ConfigFiles() []string {
	files := []string{"/etc/ace/config.toml", filepath.Join(a.ConfigDir(), "ace", "config.toml")}
	if a.Options.ConfigFile != "" {
		files = append(files, a.Options.ConfigFile)
	}
	return files
}

// Deadline bounds ctx by --timeout. The default does not expire while a slow line moves bytes.
func (a *App) Deadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if a.Options.Timeout == 0 {
		return context.WithCancel(ctx)
	}
	if a.Options.WithTimeout != nil {
		return a.Options.WithTimeout(ctx, a.Options.Timeout, apperr.ErrDeadline)
	}
	if a.Options.TotalTimeout {
		return context.WithTimeoutCause(ctx, a.Options.Timeout, apperr.ErrDeadline)
	}
	return progress.WithTimeoutCause(ctx, a.Options.Timeout, apperr.ErrDeadline)
}

// TimeoutFunc is the type of [context.WithTimeoutCause].
type TimeoutFunc func(context.Context, time.Duration, error) (context.Context, context.CancelFunc)
