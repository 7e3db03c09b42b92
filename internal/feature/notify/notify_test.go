package notify

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestEachServiceGetsPlainText(t *testing.T) {
	t.Parallel()
	requests := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		text := strings.NewReplacer(`\u003c`, "<", `\u003e`, ">", `\u0026`, "&").Replace(string(body))
		requests <- r.URL.RawQuery + "|" + r.Header.Get("Content-Type") + "|" + text
	}))
	defer server.Close()
	const line = `a_b: <!here> @everyone *x* & [y](z)`
	for path, want := range map[string]string{
		"/topic":   "|text/plain; charset=utf-8|" + line,
		"/message": "|text/plain; charset=utf-8|" + line,
		"/services/T1/B2/c3": `|application/json|{"link_names":false,"mrkdwn":false,` +
			`"text":"a_b: &lt;!here&gt; @everyone *x* &amp; [y](z)","unfurl_links":false,"unfurl_media":false}`,
		"/api/v10/webhooks/1/a-b?thread_id=2": `thread_id=2&wait=true|application/json|{"allowed_mentions":{"parse":[]},` +
			`"content":"a\\_b: \\<!here\\> \\@everyone \\*x\\* & \\[y](z)","flags":4}`,
		"/gotify/message?token=a": `token=a|application/json|{"extras":{"client::display":{"contentType":"text/plain"}},` +
			`"message":"` + line + `","priority":5,"title":"ace"}`,
	} {
		if f := (Poster{URL: server.URL + path}).Post(t.Context(), line, 0); f != (Failure{}) {
			t.Fatalf("%s: %+v", path, f)
		}
		if got := <-requests; got != want {
			t.Errorf("%s:\n got %s\nwant %s", path, got, want)
		}
	}
}

func TestAPostThatDidNotLeaveNeedsARetry(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	if f := (Poster{URL: server.URL + "/secret"}).Post(t.Context(), "line", 0); !f.NeedsRetry() || f.Reason != "the server's certificate is not trusted" {
		t.Errorf("%+v", f)
	}
}

func TestRetryDelays(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		failure     Failure
		count, want int64
	}{
		{Failure{}, 3, 0},
		{Failure{Reason: "x"}, 1, 30},
		{Failure{Reason: "x", Status: 503}, 3, 120},
		{Failure{Reason: "x", Status: 429}, 99, 900},
		{Failure{Reason: "x", Status: 429, RetryAfter: 3600}, 1, 3600},
		{Failure{Reason: "x", Status: 404}, 99, 6 * 3600},
	} {
		var o Outcome
		for range c.count {
			o = o.Next(c.failure, 1000)
		}
		if o.RetryAt() != 1000+c.want || o.MustWait(999) {
			t.Errorf("%d times %+v: retry at %d", c.count, c.failure, o.RetryAt())
		}
	}
}

func FuzzRetryAfter(f *testing.F) {
	date := time.Unix(1090, 0).UTC().Format(http.TimeFormat)
	known := map[string]int64{"": 0, "7": 7, "1.2": 2, "-1": 0, "NaN": 0, "1e99": maxRetryAfter, date: 90}
	for value := range known {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		got := retryAfter(value, 1000)
		if want, ok := known[value]; ok && got != want || got < 0 || got > maxRetryAfter {
			t.Errorf("%q gives %d", value, got)
		}
	})
}

func TestDiscordIsAskedForAVersionThatCountsInSeconds(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		delay := "3000"
		if r.URL.Path == "/api/v10/webhooks/1/a" || r.URL.Path == "/api/v9/webhooks/1/a" {
			delay = "3"
		}
		w.Header().Set("Retry-After", delay)
		w.WriteHeader(http.StatusTooManyRequests)
	}))
	defer server.Close()
	for _, version := range []string{"", "/v6", "/v7", "/v9", "/v10"} {
		if f := (Poster{URL: server.URL + "/api" + version + "/webhooks/1/a"}).Post(t.Context(), "line", 0); f.RetryAfter != 3 {
			t.Errorf("%q: %+v", version, f)
		}
	}
}
