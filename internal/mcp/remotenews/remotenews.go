// Package remotenews gets the notices of an agent from ace mcp --http or ace api serve. It
// needs only the agent's token, and no identity.
package remotenews

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/news"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/mcp"
	"github.com/ace-toolkit/ace/internal/mcp/clientconfig"
)

const (
	// waitSeconds is how long one request waits for a notice. Proxies allow 30 seconds or more.
	waitSeconds = 25
	// requestTimeout limits a request, apart from its wait.
	requestTimeout = 15 * time.Second
	// firstRetry and maxRetry bound the pause after a failed request.
	firstRetry, maxRetry = 250 * time.Millisecond, 5 * time.Second

	// unreachableAfter is how long a server that has never answered may be restarting.
	unreachableAfter = 2 * time.Minute

	maxResponseBytes = 16 << 10
)

// Watcher announces the news of one token. It is not safe for concurrent use.
type Watcher struct {
	// Session is 32 hex digits that identify the run of the client, or "" for its latest one.
	Session string
	// GiveUp, if not nil, decides whether Wait fails for a problem that can end by itself.
	GiveUp func(Problem) bool

	url, token string
	client     *http.Client
	reached    bool // the server has answered before
}

// New returns a watcher for the server at a URL without a final slash. roots is nil for
// the system's certificate authorities.
func New(server, token string, roots *x509.CertPool) *Watcher {
	return &Watcher{url: server + mcp.NewsPath, token: token, client: &http.Client{
		// A new connection for each request, so that one that has died silently fails only once.
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Announce calls deliver if there is news, and reports whether it did. The server offers
// the news again unless deliver succeeds.
func (w *Watcher) Announce(ctx context.Context, deliver func(news.Summary) error) (bool, error) {
	r, err := w.post(ctx, request{})
	if err != nil || r.News == nil {
		return false, err
	}
	return true, w.deliver(ctx, r, deliver)
}

// Wait returns once it has delivered a notice, or ctx is cancelled. It retries for as long
// as the server is unreachable, and fails if the server refuses the token.
func (w *Watcher) Wait(ctx context.Context, deliver func(news.Summary) error) error {
	for failures, began := 0, time.Now(); ; {
		r, err := w.post(ctx, request{WaitSeconds: waitSeconds})
		switch {
		case err == nil && r.News != nil:
			return w.deliver(ctx, r, deliver)
		case err == nil:
			failures = 0
		case ctx.Err() == nil && !errors.Is(err, fault.RelayUnavailable):
			return err
		default:
			if failures++; ProblemOf(err) == "" && !w.reached && time.Since(began) > unreachableAfter {
				err = problemError{err, Unreachable}
			}
			if p := ProblemOf(err); p != "" && ctx.Err() == nil && w.GiveUp != nil && w.GiveUp(p) {
				return err
			}
		}
		if backoff.Sleep(ctx, backoff.Delay(failures, firstRetry, maxRetry)) != nil {
			return context.Cause(ctx)
		}
	}
}

func (w *Watcher) deliver(ctx context.Context, r response, deliver func(news.Summary) error) error {
	r.News.Confined = r.Confined
	if err := deliver(*r.News); err != nil {
		return err
	}
	_, _ = w.post(context.WithoutCancel(ctx), request{Confirm: r.ID}) // after a failure, the notice is repeated
	return nil
}

type request struct {
	WaitSeconds int    `json:"waitSeconds,omitempty"`
	Confirm     string `json:"confirm,omitempty"`
}

type response struct {
	ID    string
	News  *news.Summary // nil if there is none
	Error *struct{ Message, Hint string }
	// Confined says that the token has one conversation.
	Confined bool
	// Untrusted is in every result of the server, and in no page of a proxy.
	Untrusted []string
}

// post makes one request. A failure that a retry can fix has the code relay_unavailable.
func (w *Watcher) post(ctx context.Context, body request) (response, error) {
	if w.token == "" || strings.ContainsFunc(w.token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return response{}, problemError{apperr.SetHint(apperr.Usagef("%s has no token, so new mail cannot wake the agent", clientconfig.TokenVariable),
			"start the client with that variable set to the result of ace token create; if it is set, the client removes secrets from the environment of its hooks, and must allow this one"), NoToken}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+time.Duration(body.WaitSeconds)*time.Second)
	defer cancel()
	text, _ := json.Marshal(body) // a string and a number always encode
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url, bytes.NewReader(text))
	if err != nil {
		return response{}, apperr.Usagef("%v", err)
	}
	r.Header = http.Header{"Authorization": {"Bearer " + w.token}, "Content-Type": {"application/json"}, mcp.SessionHeader: {cmp.Or(w.Session, mcp.LatestSession)}}
	answer, err := w.client.Do(r)
	if errors.As(err, new(*tls.CertificateVerificationError)) && !w.reached { // later, it is more likely a captive portal
		return response{}, problemError{apperr.SetHint(apperr.Usagef("%v", err), "to trust a private certificate authority: ace config set network.ca_file FILE"), Unreachable}
	}
	if err == nil {
		defer answer.Body.Close()
		text, err = io.ReadAll(io.LimitReader(answer.Body, maxResponseBytes))
	}
	if err != nil {
		return response{}, unavailable(err)
	}
	decoded, ok := decode(text)
	switch status := answer.StatusCode; {
	case ok && status == http.StatusOK && decoded.Error == nil:
		w.reached = true
		return decoded, nil
	case !ok && !w.reached && status < 500 && status != http.StatusRequestTimeout && status != http.StatusTooManyRequests:
		return response{}, problemError{apperr.SetHint(fault.New(fault.RelayUnavailable, "%s is not a server of ace; it answered with the status %d", w.url, status),
			"give ace mcp config --http the URL of ace api serve or ace mcp --http, and check that a proxy forwards to it"), WrongServer}
	case !ok || decoded.Error == nil || status < 400 || status >= 500 || status == http.StatusTooManyRequests:
		return response{}, unavailable(fmt.Errorf("%s answered with the status %d", w.url, status))
	case status == http.StatusNotFound:
		return response{}, problemError{apperr.SetHint(apperr.Usagef("the server has no notices at %s", w.url), "check the URL, or ask the owner to update ace and restart the server"), WrongServer}
	case status == http.StatusUnauthorized:
		return response{}, problemError{apperr.SetHint(fault.New(fault.NotPermitted, "the token is revoked, expired or for another server than %s, so new mail cannot wake the agent", w.url),
			"check the URL, or get a new token from the owner and restart the client with it in %s", clientconfig.TokenVariable), Refused}
	}
	return response{}, problemError{apperr.SetHint(fault.New(fault.NotPermitted, "the server refused the request: %.200q", decoded.Error.Message), "the server advises: %.300q", decoded.Error.Hint), Refused}
}

func unavailable(err error) error {
	return apperr.SetHint(fault.Wrap(fault.RelayUnavailable, err), "check that ace api serve or ace mcp --http runs, and that its proxy forwards to it")
}

// decode parses a response of the server. A notice reaches the model with the user's
// authority, so its only text must be a few message IDs.
func decode(text []byte) (r response, ok bool) {
	if json.Unmarshal(text, &r) != nil || r.Untrusted == nil {
		return response{}, false
	}
	if r.News != nil {
		isID := regexp.MustCompile(`^[0-9a-f-]{1,64}$`).MatchString
		ids := slices.DeleteFunc(r.News.MessageIDs, func(id string) bool { return !isID(id) })
		if r.News.MessageIDs = ids[:min(len(ids), maxIDs)]; r.News.String() == "" {
			r.News = nil
		}
	}
	return r, true
}

// maxIDs limits the message IDs of a notice.
const maxIDs = 5
