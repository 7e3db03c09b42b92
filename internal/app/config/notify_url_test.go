package config

import (
	"net/url"
	"strings"
	"testing"
)

func TestNotifyURLWithAPastedPassword(t *testing.T) {
	for _, password := range []string{"2024#x", "a#b", "a/b", "p@ss", "a?b", "100%", "a b", "#", "a:b@c#d/e"} {
		for _, rest := range []string{"ntfy.example/topic", "127.0.0.1:8080/topic?email=me@mail.example"} {
			u, err := url.Parse(secretURL("https://ann:" + password + "@" + rest).Reveal())
			if got, _ := u.User.Password(); err != nil || got != password || u.User.Username() != "ann" || u.Host+u.RequestURI() != rest {
				t.Errorf("%q at %s gives %v: %v", password, rest, u, err)
			}
		}
	}
	for _, same := range []string{
		"https://ntfy.example:8443/topic?email=me@mail.example", "https://ann:p%23w@ntfy.example/topic", "https://:token@ntfy.example/topic",
		"https://hooks.example/a@b.example/c", "https://hooks.example:8443/one@two/three", "http://[::1]:80/a@b.example/c",
	} {
		if got := secretURL(same).Reveal(); got != same {
			t.Errorf("%s gives %s", same, got)
		}
	}
	if got := secretURL("https://ann:2024#x@ntfy").String(); got != "https://ntfy/xxxxx" {
		t.Errorf("shown as %s", got)
	}
	for _, ambiguous := range []string{
		"https://ann.lee:2024/x@ntfy.example/topic", "https://ann:2024?x@ntfy.example/topic", "https://ann:p@ss/word@ntfy.example/topic",
		"http://ntfy:8080/hook/me@other.example/x", "https://ntfy.example:8443/topic?email=ann@team.example&click=https://team.example/held",
	} {
		if u := secretURL(ambiguous); u.Reveal() != ambiguous || !strings.HasSuffix(u.String(), "://xxxxx") {
			t.Errorf("%s gives %s, shown as %s", ambiguous, u.Reveal(), u)
		}
	}
}

func FuzzNotifyURL(f *testing.F) {
	f.Add("https://ann:2024#x@ntfy.example/topic")
	f.Fuzz(func(t *testing.T, typed string) {
		if u, err := secretURL(typed).parse(); err == nil && (u.Hostname() == "" || !strings.HasPrefix(u.Scheme, "http")) {
			t.Errorf("%q gives %v", typed, u)
		}
	})
}
