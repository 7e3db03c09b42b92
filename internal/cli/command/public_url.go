package command

import (
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/serve"
)

// AddPublicURLFlag adds --public-url to the command of an HTTP server. No variable sets
// it, because each server has a URL of its own.
func AddPublicURLFlag(c *cobra.Command, url *serve.PublicURL) {
	c.Flags().Var(url, "public-url", "also accept requests from the proxy or tunnel at `URL`")
	NoEnv(c.Flags(), "public-url")
}

// ServiceAddress returns the flags --http and --public-url for the service of a server.
func ServiceAddress(typed string, public serve.PublicURL) ([]string, error) {
	address, err := serve.ParseAddress(typed)
	if err != nil {
		return nil, err
	}
	location := address.String()
	if path, ok := strings.CutPrefix(location, "unix:"); ok { // the service runs in another folder
		if path, err = filepath.Abs(path); err != nil {
			return nil, apperr.Usagef("the current folder: %v", err)
		}
		location = "unix:" + path
	} else if strings.HasSuffix(location, ":0") {
		return nil, apperr.Usagef("a service needs a fixed port, not 0")
	}
	if public.IsZero() {
		return []string{"--http", location}, nil
	}
	return []string{"--http", location, "--public-url", public.String()}, nil
}
