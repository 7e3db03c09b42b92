package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// maxLine is the length limit of a line in characters. ntfy accepts 4096 bytes, and Discord
// accepts 2000 characters including the escapes.
const maxLine = 1000

// newRequest returns the request that the service at address expects. Every service shows
// the line as plain text. Services are recognised by the path, because some can be hosted
// anywhere. link, if not "", follows the line.
func newRequest(ctx context.Context, address, line, link string) (*http.Request, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	line = fmt.Sprintf("%.*s", maxLine, line)
	if link != "" {
		line += " " + link
	}
	pathIs := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(u.Path) }
	header := http.Header{"User-Agent": {"ace"}, "Content-Type": {"application/json"}}
	type object = map[string]any
	var body []byte
	switch {
	case strings.EqualFold(u.Hostname(), "hooks.slack.com") || pathIs(`^/services/T\w+/B\w+/\w+/?$`):
		// https://api.slack.com/docs/message-formatting: a mention or a link starts with "<".
		text := strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(line)
		body, err = json.Marshal(object{"text": text, "mrkdwn": false, "link_names": false, "unfurl_links": false, "unfurl_media": false})
	case pathIs(`^/api(/v\d+)?/webhooks/\d+/[\w-]+/?$`):
		// https://discord.com/developers/docs/resources/webhook#execute-webhook: without wait,
		// Discord does not report a message that it failed to save.
		// https://discord.com/developers/docs/reference#api-versioning: a path without a version
		// selects version 6. Retry-After is in milliseconds before version 8.
		u.Path, u.RawPath = regexp.MustCompile(`^/api(/v[0-7])?/w`).ReplaceAllString(u.Path, "/api/v10/w"), ""
		query := u.Query()
		query.Set("wait", "true")
		u.RawQuery = query.Encode()
		header.Set("User-Agent", "DiscordBot (https://github.com/ace-toolkit/ace, 1)")
		const suppressEmbeds = 1 << 2
		content := regexp.MustCompile("[\\\\*_~`|<>\\[#@]").ReplaceAllString(line, `\$0`)
		body, err = json.Marshal(object{"content": content, "allowed_mentions": object{"parse": []string{}}, "flags": suppressEmbeds})
	case pathIs(`/message$`) && u.Query().Has("token"):
		// https://gotify.net/docs/msgextras. The phone app is silent below priority 4.
		extras := object{"client::display": object{"contentType": "text/plain"}}
		if link != "" {
			extras["client::notification"] = object{"click": object{"url": link}}
		}
		body, err = json.Marshal(object{"title": "ace", "message": line, "priority": 5, "extras": extras})
	default:
		// https://docs.ntfy.sh/publish/
		header.Set("Content-Type", "text/plain; charset=utf-8")
		header.Set("Title", "ace")
		if link != "" {
			header.Set("Click", link)
		}
		body = []byte(line)
	}
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = header
	return request, nil
}
