// Package devrelay lets the commands of one user find that user's running development
// relays. Each relay announces itself with a file in a private folder.
package devrelay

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
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/receiver"
)

// Relay describes a running development relay of this user. Each relay writes its
// own file, and dev-relay.json links to the newest one.
type Relay struct {
	URL   string `json:"url"`
	PID   int    `json:"pid"`
	Echo  string `json:"echo,omitempty"`  // ACE ID of its echo agent
	Data  string `json:"data,omitempty"`  // folder of its store
	Admin string `json:"admin,omitempty"` // path of its admin socket
	Home  string `json:"home,omitempty"`  // see [Scope]
	Suite string `json:"suite,omitempty"` // see [Scope]

	Path string `json:"-"` // of its file
}

const (
	linkName     = "dev-relay.json"
	filePrefix   = "dev-relay-" // of the file of one relay
	MaxFileBytes = 4096         // bytes
)

// Dir is the folder of the [Relay] files.
type Dir string

// DirOf returns this user's folder. It is in the runtime folder that getenv names, or
// else in the temporary folder.
func DirOf(getenv func(string) string) Dir {
	if dir := getenv("XDG_RUNTIME_DIR"); filepath.IsAbs(dir) {
		return Dir(filepath.Join(string(dir), "ace"))
	}
	return Dir(filepath.Join(os.TempDir(), fmt.Sprintf("ace-%d", os.Getuid())))
}

// LinkPath returns the path of the link to the newest development relay.
func (dir Dir) LinkPath() string { return filepath.Join(string(dir), linkName) }

// List returns the announced relays, newest first. It checks the folder's owner
// first, because any user can create folders in the temporary folder.
func (dir Dir) List() ([]Relay, error) {
	entries, err := os.ReadDir(string(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	if err := dir.check(); err != nil {
		return nil, err
	}
	var all []Relay
	started := map[string]time.Time{}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || !e.Type().IsRegular() || !strings.HasPrefix(e.Name(), filePrefix) {
			continue
		}
		d, err := read(filepath.Join(string(dir), e.Name()))
		if errors.Is(err, fs.ErrNotExist) {
			continue // the relay has just exited
		}
		if err != nil {
			return nil, err
		}
		started[d.Path] = info.ModTime()
		all = append(all, d)
	}
	slices.SortFunc(all, func(x, y Relay) int { return started[y.Path].Compare(started[x.Path]) })
	return all, nil
}

func read(path string) (Relay, error) {
	text, err := ownerfile.Read(path, MaxFileBytes)
	if err != nil {
		return Relay{}, err
	}
	d := Relay{Path: path}
	if json.Unmarshal(text, &d) != nil || wire.CheckRelayURL(d.URL, wire.Development) != nil || !onLoopback(d.URL) {
		return d, fault.New(fault.StorageFailed, "%s does not name a relay on this machine: remove it", path)
	}
	return d, nil
}

// healthTimeout limits a health check. A relay on a busy machine can be slow.
const healthTimeout = 10 * time.Second

// responds reports whether the relay's process exists and the relay is not shutting
// down. The PID alone is not enough, because it may have been reused.
func (d Relay) responds() bool {
	if !receiver.ProcessExists(d.PID) {
		return false
	}
	client := http.Client{
		Timeout:       healthTimeout,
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

func onLoopback(url string) bool { return wire.IsLoopbackName(wire.RelayHost(url)) }

// check requires a private folder owned by the user. It rejects a
// symbolic link, whose creator could redirect writes to another folder.
func (dir Dir) check() error {
	if err := ownerfile.CheckDir(string(dir)); err != nil {
		return err
	}
	info, err := os.Lstat(string(dir))
	if err == nil && !info.IsDir() {
		err = fmt.Errorf("%s is a link", dir)
	}
	return fault.Wrap(fault.StorageFailed, err)
}

// Announce writes a relay's file and points the link at it. The returned
// function undoes both.
func (dir Dir) Announce(d Relay) (withdraw func(), err error) {
	defer os.Remove(dir.startMarker())
	if err := ownerfile.EnsureDir(string(dir)); err != nil {
		return nil, err
	}
	if err := dir.check(); err != nil {
		return nil, err
	}
	text, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	_, host, _ := strings.Cut(d.URL, "://")
	d.Path = filepath.Join(string(dir), filePrefix+strings.NewReplacer(":", "-", "/", "-", "[", "", "]", "").Replace(host)+".json")
	if err := ownerfile.Write(d.Path, append(text, '\n')); err != nil {
		return nil, err
	}
	withdraw = func() {
		os.Remove(d.Path)
		dir.Settle() // the next call retries a failed cleanup
	}
	if err := dir.Settle(); err != nil {
		withdraw()
		return nil, err
	}
	return withdraw, nil
}

// Settle removes the files of processes that are gone, and points the
// link at the newest relay that answers, or removes it.
func (dir Dir) Settle() error {
	relays, err := dir.List()
	if err != nil {
		return err
	}
	link := dir.LinkPath()
	for _, d := range relays {
		switch {
		case !receiver.ProcessExists(d.PID):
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
