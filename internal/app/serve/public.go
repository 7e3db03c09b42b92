package serve

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// PublicURL is the address under which a proxy or tunnel offers a server. The zero value
// means that there is none. A pointer to it is the value of the flag --public-url.
type PublicURL struct{ scheme, host, path string }

// ParsePublicURL parses https://HOST[:PORT][/PATH]; the scheme may be omitted. The proxy
// must remove PATH from each request. Only a loopback host may use http, because
// requests carry secrets. A final /mcp is not part of the result.
func ParsePublicURL(typed string) (PublicURL, error) {
	const hint = "write it as https://ann.example"
	text := strings.TrimSpace(typed)
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	switch {
	case strings.ContainsAny(text, "@?#"): // not quoted, because it may hold a password
		return PublicURL{}, apperr.SetHint(apperr.Usagef("the URL must have no user name, query or fragment"), hint)
	case err != nil || u.Scheme != "https" && u.Scheme != "http" || !isHost(u) || strings.Trim(u.Path, hostCharacters+"~/") != "":
		return PublicURL{}, apperr.SetHint(apperr.Usagef("%q is not an https URL in ASCII", typed), hint)
	case u.Scheme == "http" && !isLoopback(u.Hostname()):
		return PublicURL{}, apperr.SetHint(apperr.Usagef("%q has no TLS, so others could read the requests and their secrets", typed), "let the proxy do TLS, and use https://%s; %s", u.Host, TailscaleHint)
	}
	host := strings.ToLower(u.Host)
	if u.Scheme == "https" && u.Port() == "443" || u.Scheme == "http" && u.Port() == "80" { // browsers omit these
		host = strings.TrimSuffix(host, ":"+u.Port())
	}
	path := strings.TrimRight(u.Path, "/")
	for strings.HasSuffix(path, MCPPath) {
		path = strings.TrimRight(strings.TrimSuffix(path, MCPPath), "/")
	}
	return PublicURL{u.Scheme, host, path}, nil
}

// TailscaleHint is the next step for a person who has no domain, and has tried an IP address.
const TailscaleHint = "without a domain, use Tailscale as ace web --help shows"

const hostCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

// isHost reports whether u has a host name or IP address, and a valid port if it has one.
func isHost(u *url.URL) bool {
	name, port := u.Hostname(), u.Port()
	if n, err := strconv.ParseUint(port, 10, 16); port != "" && (err != nil || n == 0) || strings.HasSuffix(u.Host, ":") {
		return false
	}
	if strings.HasPrefix(u.Host, "[") { // url.Parse has checked the IPv6 address
		return !strings.Contains(name, "%")
	}
	return name != "" && strings.Trim(name, hostCharacters) == ""
}

// IsZero reports whether there is no public URL.
func (p PublicURL) IsZero() bool { return p.host == "" }

// Origin returns the URL without its path, as a browser sends it, or "".
func (p PublicURL) Origin() string {
	if p.IsZero() {
		return ""
	}
	return p.scheme + "://" + p.host
}

// Path returns the prefix that the proxy removes, without a final slash. It is usually "".
func (p PublicURL) Path() string { return p.path }

// String returns the URL without a final slash, or "".
func (p PublicURL) String() string { return p.Origin() + p.path }

// Set parses the value of a flag. An empty value means that there is no public URL.
func (p *PublicURL) Set(typed string) (err error) {
	if *p = (PublicURL{}); typed != "" {
		*p, err = ParsePublicURL(typed)
	}
	return err
}

// Type names the value in the help of a flag.
func (*PublicURL) Type() string { return "string" }

// CheckHost refuses a request whose Host is neither loopback nor that of p, which defeats
// DNS rebinding. It ignores the port, because some proxies omit it. A request through a
// proxy can have a loopback Host, so Host does not show where a request came from.
// Code: not_permitted.
func (p PublicURL) CheckHost(r *http.Request) error {
	name := hostname(r.Host)
	switch {
	case isLoopback(name), !p.IsZero() && strings.EqualFold(name, hostname(p.host)):
		return nil
	case p.IsZero():
		return apperr.SetHint(fault.New(fault.NotPermitted, "the Host header does not name this machine"),
			"use localhost or 127.0.0.1 in the URL; behind a proxy or tunnel, the owner must start the server with --public-url https://HOST")
	}
	// The caller is not authenticated, so the hint does not reveal the public URL.
	return apperr.SetHint(fault.New(fault.NotPermitted, "the Host header %.80q names neither this machine nor its public URL", r.Host),
		"use the address that the server has as --public-url, and have the proxy pass on that Host")
}

func hostname(host string) string { return (&url.URL{Host: host}).Hostname() }
