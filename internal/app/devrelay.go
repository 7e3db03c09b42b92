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

// DevRelay is what the file of a development relay of this user says. Each
// relay has a file of its own, and dev-relay.json is a link to that of the one
// that was started last.
type DevRelay struct {
	URL  string `json:"url"`
	PID  int    `json:"pid"`
	Echo string `json:"echo,omitempty"` // ACE ID of its echo agent
	Data string `json:"data,omitempty"` // folder of its store

	Path string // of its file
}

// RelayDev is the value of --relay that stands for the development relay.
const RelayDev = "dev"

const (
	devRelayLink   = "dev-relay.json"
	devRelayPrefix = "dev-relay-" // of the file of one relay
	DevRelayLimit  = 4096         // bytes
)

// DevRelayDir returns the folder of these files: the user's runtime folder,
// else a folder of the user's own among the temporary files.
func (a *App) DevRelayDir() string {
	if dir := a.Options.Process.Env("XDG_RUNTIME_DIR"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "ace")
	}
	return filepath.Join(os.TempDir(), fmt.Sprintf("ace-%d", os.Getuid()))
}

func (a *App) DevRelayPath() string { return filepath.Join(a.DevRelayDir(), devRelayLink) }

// FindDevRelay returns the URL of a development relay that answers, the one
// that was started last if there are several. The files of relays that were
// killed count for nothing.
func (a *App) FindDevRelay() (string, error) {
	relays, err := a.DevRelays()
	if err != nil {
		return "", err
	}
	for _, d := range relays {
		if d.answers() {
			return d.URL, nil
		}
	}
	return "", apperr.Hintf(fault.New(fault.RelayUnavailable, "no development relay runs: none in %s answers", a.DevRelayDir()),
		"start one with ace relay serve --dev")
}

// devRelayWait is how long a command waits for a development relay to appear.
const devRelayWait = 2 * time.Second

// AwaitDevRelay is FindDevRelay for a relay that may have been started a moment
// ago, by the line before this one.
func (a *App) AwaitDevRelay(most time.Duration) (url string, err error) {
	for until := time.Now().Add(most); ; time.Sleep(20 * time.Millisecond) {
		url, err = a.FindDevRelay()
		if !errors.Is(err, fault.RelayUnavailable) || time.Now().After(until) {
			return url, err
		}
	}
}

// DevRelays returns what the files say, newest first. The folder is checked
// before a file is believed: anybody can make a folder among the temporary
// files.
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
			continue // it has just ended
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

// devRelayPatience is how long a relay may take to answer that has taken the
// connection: on a busy machine it is slow, not gone.
const devRelayPatience = 10 * time.Second

// answers reports whether the relay runs: its process exists, and its URL
// answers that it is not about to end. The number of the process alone could be
// that of another one by now.
func (d DevRelay) answers() bool {
	if !ProcessExists(d.PID) {
		return false
	}
	client := http.Client{
		Timeout:       devRelayPatience,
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

// ProcessExists reports whether a process runs. One of another user does.
func ProcessExists(pid int) bool { return pid > 0 && syscall.Kill(pid, 0) != syscall.ESRCH }

// checkDevRelayDir refuses a folder that is not the user's own and theirs
// alone, and a link in its place: whoever made that could choose which of the
// user's folders is written to.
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

// AnnounceDevRelay writes the file of a relay, points the link at it, and
// returns what takes both back.
func (a *App) AnnounceDevRelay(d DevRelay) (withdraw func(), err error) {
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
	d.Path = filepath.Join(dir, devRelayPrefix+strings.NewReplacer(":", "-", "[", "", "]", "").Replace(host)+".json")
	if err := ownerfile.Write(d.Path, append(text, '\n')); err != nil {
		return nil, err
	}
	withdraw = func() {
		os.Remove(d.Path)
		a.SettleDevRelays() // what cannot be tidied now is next time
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
		case d.answers():
			return relink(filepath.Base(d.Path), link)
		}
	}
	if err := os.Remove(link); !errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.StorageFailed, err)
	}
	return nil
}

// relink makes link a link to target, in place of what it is now.
func relink(target, link string) error {
	if now, err := os.Readlink(link); err == nil && now == target {
		return nil
	}
	temp := fmt.Sprintf("%s.%d", link, os.Getpid())
	os.Remove(temp) // of a process with the same number that was killed
	err := os.Symlink(target, temp)
	if err == nil {
		err = os.Rename(temp, link)
	}
	return fault.Wrap(fault.StorageFailed, err)
}
