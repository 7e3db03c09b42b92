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

// check defers the problem of a bad URL, because mail does not depend on notices. The value
// stays, so that the URL of an earlier file does not take its place.
func (n *notifyConfig) check(c checker) {
	n.URL = secretURL(userinput.Trim(string(n.URL)))
	if err := n.URL.Check(); err != nil {
		c.report(c.key.Child("url"), err).deferred = true
	}
}

// replaceMistypedNotifyURL turns a notify.url that is no string into an invalid URL. The decoder
// would otherwise report a problem that stops every command.
func replaceMistypedNotifyURL(tree map[string]any) {
	table, _ := tree["notify"].(map[string]any)
	value, isSet := table["url"]
	if _, isString := value.(string); isSet && !isString {
		table["url"] = "not a string"
	}
}

// secretURL is a URL of which only the scheme and the host may be shown.
type secretURL string

// Check returns an error if s is set and invalid.
func (s secretURL) Check() error {
	if s == "" {
		return nil
	}
	_, err := s.parse()
	return err
}

// parse returns the http or https URL that s means. A well-formed URL has its standard meaning.
// Any other may have a password that was pasted without escaping. The error contains no part of s.
func (s secretURL) parse() (*url.URL, error) {
	text := userinput.Trim(string(s))
	standard := parseHTTP(text)

	// No server gets the fragment, so an @ in it indicates a password that contains #.
	if standard != nil && !strings.Contains(standard.Fragment, "@") {
		return standard, nil
	}

	// The query may contain @ too, so a host that is followed by a path comes first.
	for _, rest := range []string{`(/.*)`, `(.*)`} {
		if pasted := withPastedPassword(text, rest); pasted != nil {
			return pasted, nil
		}
	}
	if standard == nil {
		return nil, errors.New("must be an http or https URL such as https://ntfy.sh/TOPIC")
	}
	return standard, nil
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

// Reveal returns the whole URL, or "" if it is unset or invalid.
func (s secretURL) Reveal() string {
	if u, err := s.parse(); err == nil {
		return u.String()
	}
	return ""
}

// String hides the credentials, the path and the query. It also hides a host that could be a part
// of unescaped credentials, as in https://ann:2024/x@ntfy.example/topic.
func (s secretURL) String() string {
	u, err := s.parse()
	if err != nil {
		return ""
	}

	if pasted := withPastedPassword(string(s), `(/.*)`); pasted != nil && pasted.Host != u.Host {
		return u.Scheme + "://xxxxx"
	}
	return u.Scheme + "://" + u.Host + "/xxxxx"
}
