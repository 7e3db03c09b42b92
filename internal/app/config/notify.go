package config

import (
	"errors"
	"net/url"
	"regexp"
	"strings"

	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// notifyConfig says how the owner is told of held messages.
type notifyConfig struct {
	// Desktop, if false, turns off their desktop notifications.
	Desktop *bool `toml:"desktop" default:"true"`
	// URL is where a line is posted, such as a topic of ntfy.
	URL secretURL `toml:"url"`
}

func (n *notifyConfig) check(c checker) {
	if n.URL = secretURL(userinput.Trim(string(n.URL))); n.URL == "" {
		return
	}
	if _, err := n.URL.parse(); err != nil {
		c.fail("url", err)
	}
}

// secretURL is a URL of which only the scheme and the host may be shown.
type secretURL string

// parse returns the http or https URL that s means. People paste a password without escaping it,
// and the standard reading then takes a part of the credentials for the host. The errors
// contain no part of s.
func (s secretURL) parse() (*url.URL, error) {
	text := userinput.Trim(string(s))
	standard := parseHTTP(text)
	// A URL that parses can have @ in its path or query, so the other reading then needs a path.
	pasted := withPastedPassword(text, `(/.*)`)
	if pasted == nil && (standard == nil || strings.Contains(standard.Fragment, "@")) {
		pasted = withPastedPassword(text, `(.*)`)
	}
	switch {
	case standard == nil && pasted == nil:
		return nil, errors.New("must be an http or https URL such as https://ntfy.sh/TOPIC")
	case pasted == nil, standard != nil && standard.Host == pasted.Host:
		return standard, nil
	case standard == nil, strings.Contains(standard.Fragment, "@"):
		return pasted, nil
	case isQualified(standard) && !isQualified(pasted):
		return standard, nil
	}
	return nil, errors.New("has two possible hosts; in a password, write / as %2F, ? as %3F and @ as %40; after the host, write @ as %40")
}

// parseHTTP returns nil unless text is an http or https URL.
func parseHTTP(text string) *url.URL {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return nil
	}
	return u
}

// withPastedPassword reads text as SCHEME://USER:PASSWORD@HOST and the pattern rest, where the
// password may have any character. It returns nil if text has another form.
func withPastedPassword(text, rest string) *url.URL {
	if !strings.Contains(text, "@") {
		return nil
	}
	parts := regexp.MustCompile(`^(\w+://)([^:/?#\[]*):(.*)@([^@/?#]+)` + rest + `$`).FindStringSubmatch(text)
	if parts == nil {
		return nil
	}
	unescape := func(typed string) string {
		if plain, err := url.PathUnescape(typed); err == nil {
			return plain
		}
		return typed
	}
	u := parseHTTP(parts[1] + parts[4] + parts[5])
	if u != nil {
		u.User = url.UserPassword(unescape(parts[2]), unescape(parts[3]))
	}
	return u
}

// isQualified reports whether the host of u is an address or a full name, unlike most user names.
func isQualified(u *url.URL) bool {
	return strings.ContainsAny(u.Hostname(), ".:") || u.Hostname() == "localhost"
}

// Reveal returns the whole URL, or "" if it is unset or invalid.
func (s secretURL) Reveal() string {
	if u, err := s.parse(); err == nil {
		return u.String()
	}
	return ""
}

// String hides the credentials, the path and the query.
func (s secretURL) String() string {
	if u, err := s.parse(); err == nil {
		return u.Scheme + "://" + u.Host + "/xxxxx"
	}
	return ""
}
