package relayadmin

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

const (
	maxPage     = 1000 // entries in one response
	maxBody     = 1 << 16
	headerLimit = 10 * time.Second
)

// Relay is the relay that the operator acts on.
type Relay struct {
	relaysvc.Operator
	Audit *AuditLog
	// Log receives refused connections. Default: nothing is logged.
	Log slog.Handler
}

// lastAnswers is the grace period for responses in flight at shutdown, such as
// the response to a drain.
const lastAnswers = 2 * time.Second

// Serve handles requests on ln until ctx is done. It then finishes those in
// flight, closes ln and removes the socket. On Linux, it serves only the relay's
// own user and root.
func Serve(ctx context.Context, ln net.Listener, r Relay) error {
	return serve(ctx, ln, r.handler(), r.Log)
}

func serve(ctx context.Context, ln net.Listener, h http.Handler, refusals slog.Handler) error {
	server := &http.Server{
		Handler:           h,
		ReadHeaderTimeout: headerLimit,
		ErrorLog:          log.New(io.Discard, "", 0),
	}
	if refusals == nil {
		refusals = slog.DiscardHandler
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(ownersListener{ln, slog.New(refusals)}) }()
	select {
	case err := <-ended:
		return fault.Wrap(fault.StorageFailed, err)
	case <-ctx.Done():
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastAnswers)
	defer cancel()
	if server.Shutdown(last) != nil {
		server.Close()
	}
	<-ended
	return nil
}

// action handles a request and returns the value to write as JSON.
type action func(Relay, *http.Request) (any, error)

// reads lists the routes that are not audited. changes lists the audited ones, each
// with its name in the audit log.
var (
	reads = map[string]action{
		"GET /ready":           func(Relay, *http.Request) (any, error) { return answerDone(nil) },
		"POST /snapshot/saved": Relay.recordBackup,
		"GET /status":          Relay.status,
		"GET /identities":      Relay.identities,
		"GET /identities/{id}": Relay.identity,
		"GET /handles":         Relay.handles,
		"GET /allowed":         listAccess(relaydb.Allowed),
		"GET /bans":            listAccess(relaydb.Banned),
		"GET /invitations":     Relay.invitations,
		"POST /verify":         Relay.verify,
	}
	changes = map[string]struct {
		name string
		do   action
	}{
		"POST /drain":                        {"drain", Relay.drain},
		"POST /backup":                       {"backup", Relay.backup},
		"POST /gc":                           {"gc", Relay.collect},
		"PUT /identities/{id}/suspension":    {"suspend", Relay.suspend},
		"DELETE /identities/{id}/suspension": {"resume", Relay.resume},
		"DELETE /identities/{id}":            {"purge", Relay.purge},
		"PUT /identities/{id}/quota":         {"quota set", Relay.setQuota},
		"DELETE /identities/{id}/quota":      {"quota clear", Relay.clearQuota},
		"PUT /handles/{handle}":              {"handle reserve", Relay.reserve},
		"DELETE /handles/{handle}":           {"handle release", Relay.release},
		"PUT /allowed/{id}":                  {"allow", Relay.allow},
		"DELETE /allowed/{id}":               {"disallow", Relay.disallow},
		"PUT /invitations/{id}":              {"invite", Relay.invite},
		"DELETE /invitations/{id}":           {"uninvite", Relay.uninvite},
		"PUT /bans/{network}":                {"ban", Relay.ban},
		"DELETE /bans/{network}":             {"unban", Relay.unban},
	}
)

func (r Relay) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /snapshot", r.snapshot)
	for pattern, do := range reads {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, q *http.Request) {
			answer, err := do(r, q)
			respond(w, answer, err)
		})
	}
	for pattern, change := range changes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, q *http.Request) {
			var answer any
			line := auditLine{At: r.Now(), Action: change.name, Target: target(q), Request: request(q)}
			err := r.Audit.record(line, func() (err error) {
				answer, err = change.do(r, q)
				return err
			})
			respond(w, answer, err)
		})
	}
	return mux
}

// request returns a request's body for the audit log and leaves it readable. It
// returns nil for invalid JSON, which the action refuses.
func request(q *http.Request) json.RawMessage {
	text, _ := io.ReadAll(io.LimitReader(q.Body, maxBody))
	q.Body = io.NopCloser(bytes.NewReader(text))
	if !json.Valid(text) {
		return nil
	}
	return text
}

// target is what a request is about, for the audit log.
func target(q *http.Request) string {
	for _, name := range []string{"id", "handle", "network"} {
		if v := q.PathValue(name); v != "" {
			return v
		}
	}
	return q.URL.Query().Get("path")
}

// failure is the body of a refusal.
type failure struct {
	Code    fault.Code `json:"error"`
	Message string     `json:"message"`
}

func respond(w http.ResponseWriter, answer any, err error) {
	if err != nil {
		writeJSON(w, http.StatusConflict, failure{fault.CodeOf(err), err.Error()})
		return
	}
	writeJSON(w, http.StatusOK, answer)
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

// done is the response of an action without a result.
type done struct {
	OK bool `json:"ok"`
}

func answerDone(err error) (any, error) { return done{true}, err }

func (r Relay) status(q *http.Request) (any, error) {
	s := r.Status(q.Context())
	status := Status{PublicURL: s.PublicURL, Data: s.Data, PID: os.Getpid(), Draining: s.Draining, Store: StoreOK, Full: s.Full, Streams: s.Streams, Now: s.Now}
	status.Registration = RegistrationOpen
	if r.Closed() {
		status.Registration = RegistrationClosed
	}
	if c, ok := r.Certificate(); ok {
		status.Certificate = &Certificate{Failure: optional(c.Failure), Fingerprint: c.Fingerprint}
		if c.Expires != 0 {
			status.Certificate.ExpiresAt = &c.Expires
		}
	}
	if s.Failure != nil {
		status.Store = s.Failure.Error()
		return status, nil
	}
	running, err := r.Instances(q.Context())
	if err == nil {
		status.Uploads, err = r.uploads(q.Context(), "")
	}
	if err != nil {
		status.Store = err.Error()
	}
	var instances []Instance
	for _, n := range running {
		instances = append(instances, Instance(n))
	}
	if instances != nil {
		status.Instances = &instances
	}
	return status, nil
}

func (r Relay) identities(q *http.Request) (any, error) {
	after, limit, err := position(q.URL.Query())
	if err != nil {
		return nil, err
	}
	accounts, err := r.Accounts(q.Context(), after, limit)
	all := make([]Identity, len(accounts))
	for i, a := range accounts {
		all[i] = newIdentity(a)
	}
	return all, err
}

func (r Relay) identity(q *http.Request) (any, error) {
	id, err := aceID(q)
	if err != nil {
		return nil, err
	}
	a, err := r.Account(q.Context(), id)
	if err != nil {
		return nil, err
	}
	shares, err := r.QueueShares(q.Context(), id)
	if err != nil {
		return nil, err
	}

	i := newIdentity(a)
	i.Waiting = newWaiting(shares)
	i.Uploads, err = r.uploads(q.Context(), id)
	return i, err
}

// uploads returns the uploads of an identity, or all for "". It returns nil if there are none.
func (r Relay) uploads(ctx context.Context, aceID string) (*Uploads, error) {
	count, bytes, err := r.Uploads(ctx, aceID)
	if err != nil || count == 0 {
		return nil, err
	}
	return &Uploads{count, bytes}, nil
}

func (r Relay) suspend(q *http.Request) (any, error) { return r.setSuspension(q, true) }
func (r Relay) resume(q *http.Request) (any, error)  { return r.setSuspension(q, false) }

func (r Relay) setSuspension(q *http.Request, suspended bool) (any, error) {
	id, err := aceID(q)
	if err != nil {
		return nil, err
	}
	return answerDone(r.Suspend(q.Context(), id, suspended))
}

func (r Relay) purge(q *http.Request) (any, error) {
	id, err := aceID(q)
	if err != nil {
		return nil, err
	}
	return answerDone(r.Purge(q.Context(), id))
}

func (r Relay) setQuota(q *http.Request) (any, error) {
	id, err := aceID(q)
	if err != nil {
		return nil, err
	}
	var quota Quota
	if err := body(q, &quota); err != nil {
		return nil, err
	}
	return answerDone(r.SetQuota(q.Context(), id, &relaydb.Quota{Entries: quota.Entries, Bytes: quota.Bytes}))
}

func (r Relay) clearQuota(q *http.Request) (any, error) {
	id, err := aceID(q)
	if err != nil {
		return nil, err
	}
	return answerDone(r.SetQuota(q.Context(), id, nil))
}

func (r Relay) handles(q *http.Request) (any, error) {
	after, limit, err := position(q.URL.Query())
	if err != nil {
		return nil, err
	}
	handles, err := r.Handles(q.Context(), after, limit)
	all := make([]Handle, len(handles))
	for i, h := range handles {
		all[i] = newHandle(h)
	}
	return all, err
}

func (r Relay) reserve(q *http.Request) (any, error) {
	return answerDone(r.Reserve(q.Context(), q.PathValue("handle")))
}

func (r Relay) release(q *http.Request) (any, error) {
	return answerDone(r.Release(q.Context(), q.PathValue("handle")))
}

func (r Relay) collect(q *http.Request) (any, error) { return answerDone(r.Collect(q.Context())) }

func (r Relay) verify(q *http.Request) (any, error) {
	report, err := r.Verify(q.Context())
	return NewReport(report), err
}

// backup has the relay write the file directly. The path must be absolute,
// because the relay and the client have different working directories.
func (r Relay) backup(q *http.Request) (any, error) {
	path := q.URL.Query().Get("path")
	if !filepath.IsAbs(path) {
		return nil, fault.New(fault.InvalidArgument, "the backup path must be absolute, not %.200q", path)
	}
	b, err := r.Operator.Backup(q.Context(), path)
	return Backup{Report: NewReport(b.Report), Path: path, SHA256: b.SHA256, Size: b.Size}, err
}

// drainRequest is the body of POST /drain, in seconds. null keeps the configured
// value.
type drainRequest struct {
	Deadline *float64 `json:"deadline"`
	Spread   *float64 `json:"spread"`
}

func (r Relay) drain(q *http.Request) (any, error) {
	var d drainRequest
	if err := body(q, &d); err != nil {
		return nil, err
	}
	r.Operator.Drain(d.bounds())
	return done{true}, nil
}

func (d drainRequest) bounds() relaysvc.Drain {
	return relaysvc.Drain{Deadline: seconds(d.Deadline), Spread: seconds(d.Spread)}
}

func seconds(s *float64) *time.Duration {
	if s == nil {
		return nil
	}
	d := time.Duration(*s * float64(time.Second))
	return &d
}

func aceID(q *http.Request) (string, error) {
	id := q.PathValue("id")
	if !wire.IsACEID(id) {
		return "", fault.New(fault.InvalidArgument, "%.80q is not an ACE ID", id)
	}
	return id, nil
}

// position parses the cursor and the limit of a list request.
func position(q url.Values) (after string, limit int, err error) {
	limit = maxPage
	if text := q.Get("limit"); text != "" {
		if limit, err = strconv.Atoi(text); err != nil || limit < 1 || limit > maxPage {
			return "", 0, fault.New(fault.InvalidArgument, "limit must be from 1 to %d", maxPage)
		}
	}
	return q.Get("after"), limit, nil
}

func body(q *http.Request, into any) error {
	d := json.NewDecoder(io.LimitReader(q.Body, maxBody))
	d.DisallowUnknownFields()
	return fault.Wrap(fault.InvalidArgument, d.Decode(into))
}
