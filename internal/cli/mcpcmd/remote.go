package mcpcmd

import (
	"strings"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/serve"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/mcp/clientconfig"
	"github.com/ace-toolkit/ace/internal/mcp/remotenews"
)

// serverURL returns the URL of a running server from its loopback address or its public URL.
// The result has no final /mcp, and is "" for a Unix socket.
func serverURL(typed string) (string, error) {
	address, err := serve.ParseAddress(typed)
	if err == nil || !strings.Contains(typed, "://") {
		return address.URL(""), apperr.SetHint(err, "write it as 127.0.0.1:8765, or give the server's --public-url, such as https://ann.example")
	}
	public, err := serve.ParsePublicURL(typed)
	return public.String(), err
}

// isElsewhere reports whether the value of --http names a server whose identity, and
// therefore whose policy, is not on this machine.
func isElsewhere(a *command.Invocation, typed string) bool {
	if typed == "" {
		return false
	}
	_, notLoopback := serve.ParseAddress(typed)
	_, noIdentity := a.CurrentIdentity() // a tunnel can end at a loopback port
	return notLoopback != nil || noIdentity != nil
}

// remoteWatcher returns the watcher of the token in the environment.
func remoteWatcher(a *command.Invocation, typed string) (*remotenews.Watcher, error) {
	url, err := serverURL(typed)
	secret := strings.TrimSpace(a.IO.Env(clientconfig.TokenVariable))
	switch {
	case err != nil:
		return nil, err
	case url == "":
		return nil, apperr.SetHint(apperr.Usagef("a hook cannot use a Unix socket"), "use a loopback port, such as 127.0.0.1:8765")
	}
	network, err := a.Network(a.Context())
	return remotenews.New(url, secret, network.RootCAs), err
}
