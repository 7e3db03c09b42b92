package listencmd

import (
	"path/filepath"
	"strings"

	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/termtext"
)

// unitEnvironment returns the Environment settings with which the service reads
// the same configuration and reaches its relay in the same way as this process.
func unitEnvironment(a *command.Invocation) (string, error) {
	variables, err := certificateVariables(a)
	if err != nil {
		return "", err
	}
	if dir := a.ConfigDir(); dir != filepath.Join(app.AccountHome(), ".config") {
		variables = append(variables, "XDG_CONFIG_HOME="+dir)
	}
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, `%`, `%%`)
	var lines strings.Builder
	for _, v := range append(variables, proxyVariables(a)...) {
		if v != termtext.Line(v) {
			return "", apperr.Usagef("%q contains characters that a systemd unit cannot represent", v)
		}
		lines.WriteString(`Environment="` + quote.Replace(v) + "\"\n")
	}
	return lines.String(), nil
}

// certificateVariables returns the variables that name certificate authorities,
// with absolute paths.
func certificateVariables(a *command.Invocation) (variables []string, err error) {
	for _, name := range []string{"SSL_CERT_FILE", "SSL_CERT_DIR"} {
		paths := []string{a.IO.Env(name)}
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
// every user of the machine can read the environment of a unit.
func proxyVariables(a *command.Invocation) (variables []string) {
	for _, name := range []string{"HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"} {
		switch value := a.IO.Env(name); {
		case strings.Contains(value, "@"):
			if a.Config().Network.Proxy == "" {
				a.Warn("the unit omits %s because it contains credentials; set network.proxy instead: ace config edit", name)
			}
			return nil
		case value != "":
			variables = append(variables, name+"="+value)
		}
	}
	return variables
}
