package relaysvc

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/relaysvc/internal/pgdb"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// codes maps the store's refusals to error codes (07#errors). Changed has no
// code, because the request is retried.
var codes = map[relaydb.Refusal]fault.Code{
	relaydb.NotRegistered: fault.NotRegistered,
	relaydb.Replayed:      relayapi.Replay,
	relaydb.OtherKEL:      fault.KELConflict,
	relaydb.NotNewer:      fault.StaleDescriptor,
	relaydb.OldRevision:   relayapi.StaleRevision,
	relaydb.TooManyPeers:  relayapi.LimitExceeded,
	relaydb.Unreachable:   fault.NotPermitted,
	relaydb.Full:          relayapi.RecipientInboxFull,
	relaydb.OverBudget:    relayapi.RateLimited,
	relaydb.DiskFull:      relayapi.RateLimited,
	relaydb.Unknown:       fault.UnknownPeer,
	pgdb.TooManyStreams:   relayapi.RateLimited,
}

// notPermitted is the message of every not_permitted of a send, so that a sender
// cannot distinguish unknown, closed and blocking recipients (07#send).
const notPermitted = "the recipient does not accept this packet"

// noRoom is the message for a full disk.
const noRoom = "the relay's disk is full"

// retryAfter is the default Retry-After of a 429, in seconds.
const retryAfter = 30

// refuse answers a request with err. It is the one place that writes error
// bodies (07#errors).
func (s *Server) refuse(w http.ResponseWriter, r *http.Request, err error) {
	result := s.refusal(r.Context(), err)
	if result.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.FormatInt(result.RetryAfter, 10))
	}
	s.traceRefusal(r, result.Code, err)
	refusedWith(w, result.Code)
	s.write(w, result.Status, relayapi.ErrorBody(result.Code, result.Message))
}

// refusal returns the answer to a request, or an entry of a batch, that failed with err.
func (s *Server) refusal(ctx context.Context, err error) relayapi.BatchResult {
	code, message, delay := s.explain(ctx, err)
	result := relayapi.BatchResult{Status: relayapi.HTTPStatus(code), Code: code, Message: message}
	if result.Status == http.StatusTooManyRequests {
		result.RetryAfter = delay
		if delay < 1 {
			result.RetryAfter = retryAfter
		}
	}
	return result
}

// explain returns the public form of err. Internal failures are only logged.
// They are not logged if the client disconnected, because anyone could flood the
// log that way.
func (s *Server) explain(ctx context.Context, err error) (code fault.Code, message string, delay int64) {
	if d, ok := errors.AsType[denial](err); ok {
		return fault.NotPermitted, string(d), 0
	}
	var refusal relaydb.Refusal
	if errors.As(err, &refusal) {
		code = codes[refusal]
	} else {
		code = fault.CodeOf(err)
	}
	if code == fault.NotPermitted {
		return code, notPermitted, 0
	}
	if refusal == relaydb.DiskFull {
		s.log.Error("request failed", "error", err)
		return code, noRoom, 0
	}
	if _, ok := relayapi.Statuses()[code]; !ok || code == relayapi.InternalError {
		if ctx.Err() == nil {
			s.log.Error("request failed", "error", err)
		}
		return relayapi.InternalError, "", 0
	}
	var e *fault.Error
	if errors.As(err, &e) {
		delay = e.RetryAfter
	}
	return code, err.Error(), delay
}

// accept answers a request with 200 and a JSON body.
func (s *Server) accept(w http.ResponseWriter, body []byte) error {
	s.write(w, http.StatusOK, body)
	return nil
}

// Header values shared by all responses, in net/http's representation.
var (
	valueJSON    = []string{relayapi.MediaJSON}
	valueNosniff = []string{"nosniff"}
	valueNoStore = []string{"no-store"}
)

func (s *Server) write(w http.ResponseWriter, status int, body []byte) {
	s.writeBefore(&deadline{set: http.NewResponseController(w).SetWriteDeadline}, w, status, body)
}

// writeBefore writes a response, and extends its deadline while the client reads.
func (s *Server) writeBefore(writing *deadline, w http.ResponseWriter, status int, body []byte) {
	h := w.Header()
	h["Content-Type"] = valueJSON
	h.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	// A failure means that the client has disconnected.
	_ = writing.write(w, body, s.config.Timeouts.Write)
}
