package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/apperr"
)

// DevRelay describes a running development relay of this user. Each relay writes its
// own file, and dev-relay.json links to the newest one.
type DevRelay struct {
	URL  string `json:"url"`
	PID  int    `json:"pid"`
	Echo string `json:"echo,omitempty"` // ACE ID of its echo agent
	Data string `json:"data,omitempty"` // folder of its store

	Path string `json:"-"` // of its file
}

// RelayDev is the value of --relay that stands for the development relay.
const RelayDev = "dev"

const (
	devRelayLink   = "dev-relay.json"
	devRelayPrefix = "dev-relay-" // of the file of one relay
	DevRelayLimit  = 4096         // bytes
)

// DevRelayDir returns the folder of the [DevRelay] files. It is in the user's
// runtime folder, or else in the temporary folder.
func (a *App) DevRelayDir() string {
	if dir := a.Options.Process.Env("XDG_RUNTIME_DIR"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "ace")
	}
	return filepath.Join(os.TempDir(), fmt.Sprintf("ace-%d", os.Getuid()))
}

// DevRelayPath returns the path of the link to the newest development relay.
func (a *App) DevRelayPath() string { return filepath.Join(a.DevRelayDir(), devRelayLink) }

// FindDevRelay returns the URL of the newest development relay that responds. It
// ignores files left by killed relays.
func (a *App) FindDevRelay() (string, error) {
	relays, err := a.DevRelays()
	if err != nil {
		return "", err
	}
	for _, d := range relays {
		if d.responds() {
			return d.URL, nil
		}
	}
	return "", apperr.Hintf(fault.New(fault.RelayUnavailable, "no development relay is running (checked %s)", a.DevRelayDir()),
		"start one with ace relay serve --dev")
}

// isOnlyDevRelay reports whether url is the one announced relay. An identity at that
// relay has no other to follow, so it needs no health check.
func (a *App) isOnlyDevRelay(url string) bool {
	relays, _ := a.DevRelays() // nil after a failure
	return len(relays) == 1 && relays[0].URL == url
}

// DevRelays returns the announced relays, newest first. It checks the folder's owner
// first, because any user can create folders in the temporary folder.
func (a *App) DevRelays() ([]DevRelay, error) {
	dir := a.DevRelayDir()
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	if err := checkDevRelayDir(dir); err != nil {
		return nil, err
	}
	var all []DevRelay
	started := map[string]time.Time{}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || !e.Type().IsRegular() || !strings.HasPrefix(e.Name(), devRelayPrefix) {
			continue
		}
		d, err := readDevRelay(filepath.Join(dir, e.Name()))
		if errors.Is(err, fs.ErrNotExist) {
			continue // the relay has just exited
		}
		if err != nil {
			return nil, err
		}
		started[d.Path] = info.ModTime()
		all = append(all, d)
	}
	slices.SortFunc(all, func(x, y DevRelay) int { return started[y.Path].Compare(started[x.Path]) })
	return all, nil
}

func readDevRelay(path string) (DevRelay, error) {
	text, err := ownerfile.Read(path, DevRelayLimit)
	if err != nil {
		return DevRelay{}, err
	}
	d := DevRelay{Path: path}
	if json.Unmarshal(text, &d) != nil || wire.CheckRelayURL(d.URL, wire.Development) != nil || !OnLoopback(d.URL) {
		return d, fault.New(fault.StorageFailed, "%s does not name a relay on this machine: remove it", path)
	}
	return d, nil
}

// devRelayTimeout limits a health check. A relay on a busy machine can be slow.
const devRelayTimeout = 10 * time.Second

// responds reports whether the relay's process exists and the relay is not shutting
// down. The PID alone is not enough, because it may have been reused.
func (d DevRelay) responds() bool {
	if !ProcessExists(d.PID) {
		return false
	}
	client := http.Client{
		Timeout:       devRelayTimeout,
		Transport:     &http.Transport{DisableKeepAlives: true}, // and no proxy
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Get(d.URL + "/health")
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode != http.StatusServiceUnavailable
}

// ProcessExists reports whether a process of any user has this PID.
func ProcessExists(pid int) bool { return pid > 0 && syscall.Kill(pid, 0) != syscall.ESRCH }

// checkDevRelayDir requires a private folder owned by the user. It rejects a
// symbolic link, whose creator could redirect writes to another folder.
func checkDevRelayDir(dir string) error {
	if err := ownerfile.CheckDir(dir); err != nil {
		return err
	}
	info, err := os.Lstat(dir)
	if err == nil && !info.IsDir() {
		err = fmt.Errorf("%s is a link", dir)
	}
	return fault.Wrap(fault.StorageFailed, err)
}

// AnnounceDevRelay writes a relay's file and points the link at it. The returned
// function undoes both.
func (a *App) AnnounceDevRelay(d DevRelay) (withdraw func(), err error) {
	defer os.Remove(a.startMarker())
	dir := a.DevRelayDir()
	if err := ownerfile.EnsureDir(dir); err != nil {
		return nil, err
	}
	if err := checkDevRelayDir(dir); err != nil {
		return nil, err
	}
	text, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	_, host, _ := strings.Cut(d.URL, "://")
	d.Path = filepath.Join(dir, devRelayPrefix+strings.NewReplacer(":", "-", "/", "-", "[", "", "]", "").Replace(host)+".json")
	if err := ownerfile.Write(d.Path, append(text, '\n')); err != nil {
		return nil, err
	}
	withdraw = func() {
		os.Remove(d.Path)
		a.SettleDevRelays() // the next call retries a failed cleanup
	}
	if err := a.SettleDevRelays(); err != nil {
		withdraw()
		return nil, err
	}
	return withdraw, nil
}

// SettleDevRelays removes the files of processes that are gone, and points the
// link at the newest relay that answers, or removes it.
func (a *App) SettleDevRelays() error {
	relays, err := a.DevRelays()
	if err != nil {
		return err
	}
	link := a.DevRelayPath()
	for _, d := range relays {
		switch {
		case !ProcessExists(d.PID):
			os.Remove(d.Path)
		case d.responds():
			return relink(filepath.Base(d.Path), link)
		}
	}
	if err := os.Remove(link); !errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return nil
}

// relink atomically points link at target.
func relink(target, link string) error {
	if now, err := os.Readlink(link); err == nil && now == target {
		return nil
	}
	temp := fmt.Sprintf("%s.%d", link, os.Getpid())
	os.Remove(temp) // left by a killed process with the same PID
	err := os.Symlink(target, temp)
	if err == nil {
		err = os.Rename(temp, link)
	}
	return fault.Wrap(fault.StorageFailed, err)
}
