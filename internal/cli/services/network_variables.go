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
	proxies := h.proxyVariables(omits)
	certificates, err := h.certificateVariables()
	if err != nil {
		return nil, err
	}
	return append(certificates, proxies...), nil
}

// certificateVariables returns the variables that name certificate authorities,
// with absolute paths.
func (h *Host) certificateVariables() ([]string, error) {
	var variables []string
	for _, name := range []string{"SSL_CERT_FILE", "SSL_CERT_DIR"} {
		value := h.Getenv(name)
		if value == "" {
			continue
		}

		paths := []string{value}
		if name == "SSL_CERT_DIR" {
			paths = filepath.SplitList(value)
		}

		for i, path := range paths {
			abs, err := filepath.Abs(path)
			if err != nil {
				return nil, apperr.Usagef("%s: %v", name, err)
			}
			paths[i] = abs
		}
		variables = append(variables, name+"="+strings.Join(paths, ":"))
	}
	return variables, nil
}

// proxyVariables returns the proxy variables, unless they contain credentials:
// other users can read a unit's environment, and a client's settings get shared.
func (h *Host) proxyVariables(omits string) []string {
	var variables []string
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"} {
		value := h.Getenv(name)
		if value == "" {
			continue
		}

		hasCredentials := strings.Contains(value, "@")
		if hasCredentials {
			if h.App.Config().Network.Proxy == "" {
				h.App.Warn("%s %s because it contains credentials; set network.proxy instead: ace config edit", omits, name)
			}
			return nil
		}
		variables = append(variables, name+"="+value)
	}
	return variables
}
