package services

import (
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// NetworkVariables returns, as NAME=VALUE, the variables with which another process
// reaches relays in the same way as this one. omits starts the warning about a variable
// that is left out, as in "the unit omits".
func (h *Host) NetworkVariables(omits string) ([]string, error) {
	variables, err := h.certificateVariables()
	return append(variables, h.proxyVariables(omits)...), err
}

// certificateVariables returns the variables that name certificate authorities,
// with absolute paths.
func (h *Host) certificateVariables() (variables []string, err error) {
	for _, name := range []string{"SSL_CERT_FILE", "SSL_CERT_DIR"} {
		paths := []string{h.Getenv(name)}
		if paths[0] == "" {
			continue
		}
		if name == "SSL_CERT_DIR" {
			paths = filepath.SplitList(paths[0])
		}
		for i := range paths {
			if paths[i], err = filepath.Abs(paths[i]); err != nil {
				return nil, apperr.Usagef("%s: %v", name, err)
			}
		}
		variables = append(variables, name+"="+strings.Join(paths, ":"))
	}
	return variables, nil
}

// proxyVariables returns the proxy variables, unless they contain credentials:
// other users can read a unit's environment, and a client's settings get shared.
func (h *Host) proxyVariables(omits string) (variables []string) {
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"} {
		switch value := h.Getenv(name); {
		case strings.Contains(value, "@"):
			if h.App.Config().Network.Proxy == "" {
				h.App.Warn("%s %s because it contains credentials; set network.proxy instead: ace config edit", omits, name)
			}
			return nil
		case value != "":
			variables = append(variables, name+"="+value)
		}
	}
	return variables
}
