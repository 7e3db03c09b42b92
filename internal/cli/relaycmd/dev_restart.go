package relaycmd

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/feature/echo"
	"github.com/ace-toolkit/ace/keystore"
	"github.com/ace-toolkit/ace/relaysvc/relayconf"
)

// What a development relay keeps in the folder of --data, beside its store.
const (
	devPortFile   = "dev-port"
	devEchoFolder = "echo"
)

// openSocket listens at --listen, or else on the port of the last run, or else on a free one.
func (d *devRun) openSocket() (net.Listener, error) {
	if port := d.lastPort(); port != 0 {
		ln, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
		if err == nil {
			return ln, nil
		}
	}
	return net.Listen("tcp", d.loaded.Listen)
}

// lastPort returns the port to take again, or 0.
func (d *devRun) lastPort() int {
	if d.loaded.Data == "" || d.loaded.Origin("listen") != relayconf.FromDefault {
		return 0
	}

	// Without a readable file, any port will do.
	text, _ := ownerfile.Read(filepath.Join(d.loaded.Data, devPortFile), 16)
	port, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return port
}

// savePort records the port for the next run. The caller has the store open.
func (d *devRun) savePort() {
	last := d.lastPort()
	port := d.ln.Addr().(*net.TCPAddr).Port
	if d.loaded.Data == "" || port == last {
		return
	}

	if last != 0 {
		d.Warn("port %d of the last run is not free, so the relay now uses port %d", last, port)
	}
	if err := ownerfile.Write(filepath.Join(d.loaded.Data, devPortFile), []byte(strconv.Itoa(port)+"\n")); err != nil {
		d.Warn("the next run may use another port: %v", err)
	}
}

// startEcho runs the echo agent. With --data, it is the agent of the last run.
func (d *devRun) startEcho(ctx context.Context) (*echo.Agent, error) {
	c := echo.Config{Relay: d.ready.URL, Dir: filepath.Join(d.ready.Data, devEchoFolder), Clock: d.Now}
	if d.loaded.Data == "" {
		return echo.Start(ctx, c)
	}

	const hint = "to start with a new echo agent, remove %s"
	keys, err := echoKeys(c.Dir, c.Relay, d.Now())
	if err != nil {
		return nil, apperr.SetHint(err, hint, c.Dir)
	}

	c.Identity = keys.Identity
	c.VaultKey = keys.Vault
	agent, err := echo.Start(ctx, c)
	return agent, apperr.SetHint(err, hint, c.Dir)
}

// echoKeys opens the keys of the echo agent in dir. It replaces an agent whose keys have
// expired. It also replaces one at another URL, where its contacts would keep writing to it.
func echoKeys(dir, url string, now int64) (*keystore.Unlocked, error) {
	const urlFile = "relay-url"
	keysDir := filepath.Join(dir, "keys")

	lastURL, _ := os.ReadFile(filepath.Join(keysDir, urlFile)) // the first run has none
	if string(lastURL) == url {
		store, err := keystore.Open(keysDir)
		if err != nil {
			return nil, err
		}
		log, err := store.Log(now)
		if err != nil {
			return nil, err
		}
		if log.Usable(now) {
			return store.Unlock(nil, now)
		}
	}

	if err := os.RemoveAll(dir); err != nil {
		return nil, fault.Wrap(fault.StorageFailed, err)
	}
	store, err := keystore.Create(keystore.CreateOptions{
		Dir:          keysDir,
		NextRootPath: filepath.Join(dir, "echo.next-root"),
		Files:        map[string][]byte{urlFile: []byte(url)},
		Lifetime:     wire.MaxSigningKeyLifetime,
	}, now)
	if err != nil {
		return nil, err
	}
	return store.Unlock(nil, now)
}
