package relayclient

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/ace-toolkit/ace/core/dial"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/wire"
)

// ResponseError converts an unexpected HTTP response to an error, following the
// table in 07#client-rules. The error holds the status, the relay's error code
// and, if transient, the Retry-After delay in seconds. retryAfter is that
// header's value, or "".
func ResponseError(status int, body []byte, retryAfter string) *fault.Error {
	remote, _ := relayapi.ParseError(body)
	if status == http.StatusBadRequest && remote == string(fault.StaleTimestamp) && strings.HasSuffix(errorMessage(body), beforeRestore) {
		// The clock is not at fault, and a request that is signed later succeeds.
		return &fault.Error{Code: fault.RelayUnavailable, Msg: "the relay's store has just been restored", Status: status, RetryAfter: 1}
	}
	code := responseCode(status, remote)
	err := fault.New(code, "relay answered %d", status)
	if remote != "" {
		err.Msg += " " + strconv.Quote(remote[:min(len(remote), 64)])
	}
	if public := publicURL(body); public != "" {
		err.Msg += fmt.Sprintf("; it says that its public URL is %.200q", public)
	}
	if remote == string(relayapi.RateLimited) {
		err.Err = reachedLimit(errorMessage(body))
	}
	err.Status, err.Remote = status, remote
	if code.Category() == fault.Transient {
		err.RetryAfter = delaySeconds(retryAfter)
	}
	return err
}

// wrongAudience precedes the URL in the message with which our relay refuses a request or
// a descriptor that was signed for another URL.
const wrongAudience = "this relay's public URL is "

// beforeRestore ends the message with which earlier releases of our relay refuse a
// request that was signed before their store was restored.
const beforeRestore = " is earlier than the last restore of the relay's store"

// errorMessage returns the message of an error body, or "".
func errorMessage(body []byte) string {
	v, _ := wire.Parse(body, wire.MaxResponseDepth) // an invalid body has no members
	member, _ := v.Get("message")
	message, _ := member.AsString()
	return message
}

// publicURL returns the valid URL in a wrong-audience refusal, or "".
func publicURL(body []byte) string {
	_, public, ok := strings.Cut(errorMessage(body), wrongAudience)
	if !ok || wire.CheckRelayURL(public, wire.Development) != nil {
		return ""
	}
	return public
}

// responseCode is the table of 07#client-rules; the first match wins.
func responseCode(status int, remote string) fault.Code {
	switch {
	case status < 400 || status >= 600:
		return fault.RelayProtocolError
	case status == 408 || status >= 500:
		return fault.RelayUnavailable
	case status == 429:
		return fault.RelayUnavailable
	case status == 403 && remote == string(fault.NotRegistered):
		return fault.NotRegistered
	case status == 403 && remote == string(fault.NotPermitted):
		return fault.NotPermitted
	case status == 404 && remote == string(fault.UnknownPeer):
		return fault.UnknownPeer
	}
	return fault.RelayRejected
}

// delaySeconds parses a decimal Retry-After value, capped at the largest wire
// integer. It returns 0 for other forms, such as a date (07#client-rules).
func delaySeconds(s string) int64 {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return 0
		}
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if errors.Is(err, strconv.ErrRange) || n > wire.MaxInt {
		return wire.MaxInt
	}
	return n
}

// unavailable gives a transport error a code. It wraps the cause, so errors.Is
// still finds context.Canceled. Codes: blocked_address, and relay_unavailable
// for everything else.
func unavailable(err error) error {
	// url.Error repeats the whole URL, which the caller knows.
	var outer *url.Error
	if errors.As(err, &outer) {
		err = outer.Err
	}
	if op, ok := err.(*net.OpError); ok && op.Op == "proxyconnect" {
		err = &dial.ProxyError{Err: op.Err}
	}
	if fault.CodeOf(err) != "" {
		return err
	}
	return fault.Wrap(fault.RelayUnavailable, err)
}
