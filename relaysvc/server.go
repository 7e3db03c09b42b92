package relaysvc

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ace-toolkit/ace/core/admission"
	"github.com/ace-toolkit/ace/core/descriptor"
	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/kel"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/relayapi"
	"github.com/ace-toolkit/ace/core/suite"
	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/base/failpoint"
	"github.com/ace-toolkit/ace/relaysvc/internal/pgdb"
	"github.com/ace-toolkit/ace/relaysvc/internal/store"
	"github.com/ace-toolkit/ace/relaysvc/internal/uploads"
	"github.com/ace-toolkit/ace/relaysvc/relaydb"
)

// Config holds a relay's settings. A zero field has the default that its comment
// gives.
type Config struct {
	// PublicURL is the canonical URL at which clients reach the relay. It is the
	// audience of every authenticated request and is never taken from a request
	// (07#authentication). It is required, except in development, where Serve
	// derives it from the socket.
	PublicURL string
	// Development accepts http URLs with a loopback host as PublicURL and in
	// documents (02#relay-urls). Serve then listens on loopback only, unless
	// Open is set as well.
	Development bool
	// Open lets a development relay with a PublicURL listen on any address.
	Open bool
	// DBPath is the database file. A missing folder is created with mode 0700.
	// With Database, only its folder is used, and each instance needs its own.
	DBPath string
	// Database selects PostgreSQL as the store. Default: SQLite at DBPath.
	Database Database
	// TrustedProxies are the reverse proxies whose X-Forwarded-For header is
	// trusted. Default: none.
	TrustedProxies []netip.Prefix
	// TLSCert and TLSKey are PEM files with the certificate chain and its key. The
	// key must be owner-only or a mounted secret. Serve reloads the files when they
	// change. Default: plain HTTP.
	TLSCert, TLSKey string
	// TLSKeyGuarded skips the permission check of the key file, for a key that a
	// service manager protects.
	TLSKeyGuarded bool
	// ACME obtains the certificate automatically, instead of TLSCert. Default: off.
	ACME ACME
	// SelfSigned serves TLS with a key that the relay keeps beside DBPath, instead of
	// TLSCert. Clients trust it by [Server.Fingerprint]. Default: off.
	SelfSigned bool
	// WakeGateways are the canonical relay URLs to which wake hints may be
	// sent, or AnyGateway or LoopbackGateways (07#wake-hints). Default: none,
	// and wake hints are not offered.
	WakeGateways []string
	// ReservedHandles cannot be claimed, nor can their look-alikes
	// (07#descriptors-and-cards). Default: none.
	ReservedHandles []string
	// Closed makes the relay private: a new identity can register only through
	// [Operator.Allow] or [Operator.Invite]. The store remembers it. Default: as
	// the store remembers; anyone can register in a new store.
	Closed bool
	// Reopen lets anyone register even if the store remembers Closed.
	Reopen bool
	// Limits restrict the resources that clients can use.
	Limits Limits
	// Uploads has the settings for file content.
	Uploads Uploads
	// Timeouts restrict how long the relay waits for clients.
	Timeouts Timeouts
	// Chaos injects faults into a development relay. Default: nil, no faults.
	Chaos *Chaos
	// NoNetworkLimits lifts every limit of a development relay that counts per client
	// network, including those that ACE requires. Default: off.
	NoNetworkLimits bool
	// Trace is called for each registration, packet, acknowledgement and refusal of a
	// development relay. Requests call it concurrently, and wait for it. Default: nil.
	Trace func(Event)
	// Log receives the relay's failures and, at level info, one line per refused
	// request. It never receives packets, identities or addresses. Default: nothing
	// is logged.
	Log slog.Handler
	// LogMetadata adds the client network and a hash of the caller's identity to
	// request lines. The hash has a new salt at each start. Default: off.
	LogMetadata bool
	// Clock returns the time in Unix seconds, also for the Date header. Default: the system clock.
	Clock func() int64
	// Elapsed returns seconds on a monotonic clock. If Clock runs ahead of it,
	// packets and nonces are not deleted early. Default: the system's monotonic
	// clock, or none if Clock is set.
	Elapsed func() int64

	generation int64 // of a new store, for tests; 0 means the current time

	systemClock bool // Clock is the default, so net/http writes the right Date header
}

// Timeouts holds the relay's time limits and intervals, each with its default.
type Timeouts struct {
	// Body and Write shrink to a twelfth while other requests wait for memory.
	Header    time.Duration // for the header of a request; 10 s
	Body      time.Duration // for each 64 KiB of the body of a request; 60 s
	Write     time.Duration // for each 64 KiB of a response or stream event; 60 s
	Idle      time.Duration // of a connection between requests; 120 s
	Heartbeat time.Duration // between comment lines on a silent stream; 15 s
	Drain     time.Duration // for a graceful shutdown; 30 s
	Spread    time.Duration // part of Drain in which streams are asked to reconnect; 10 s, 0 in development
	Sweep     time.Duration // between removals of what has expired; 60 s
	Wake      time.Duration // for one request to a wake gateway; 5 s
	// WakeInterval is the least time between two wakes of one identity, in
	// whole seconds; 30 s.
	WakeInterval time.Duration
}

// SetDefaults sets the zero fields to their defaults.
func (t *Timeouts) SetDefaults(development bool) {
	spread := 10 * time.Second
	if development {
		spread = 0
	}
	for field, value := range map[*time.Duration]time.Duration{
		&t.Header: 10 * time.Second, &t.Body: 60 * time.Second, &t.Write: 60 * time.Second, &t.Idle: 120 * time.Second,
		&t.Heartbeat: 15 * time.Second, &t.Drain: 30 * time.Second, &t.Spread: spread, &t.Sweep: 60 * time.Second,
		&t.Wake: 5 * time.Second, &t.WakeInterval: 30 * time.Second,
	} {
		if *field == 0 {
			*field = value
		}
	}
}

// Check validates c and fills in the defaults. It looks at no file. Code:
// invalid_argument.
func (c *Config) Check() error {
	if c.DBPath == "" {
		return fault.New(fault.InvalidArgument, "the store path is required")
	}
	if c.PublicURL == "" && !c.Development {
		return fault.New(fault.InvalidArgument, "the public URL is required, because clients sign their requests for it")
	}
	if c.PublicURL != "" {
		if err := wire.CheckRelayURL(c.PublicURL, c.urls()); err != nil {
			return fault.Wrapf(fault.InvalidArgument, err, "public URL")
		}
	}
	if err := c.Database.check(); err != nil {
		return err
	}
	if err := c.Limits.check(); err != nil {
		return err
	}
	c.Uploads.setDefaults()
	if err := c.checkGateways(); err != nil {
		return err
	}
	for _, handle := range c.ReservedHandles {
		if !wire.IsHandle(handle) {
			return fault.New(fault.InvalidArgument, "reserved handle %.80q: not a handle", handle)
		}
	}
	if !c.Development && (c.Trace != nil || c.NoNetworkLimits) {
		return fault.New(fault.InvalidArgument, "only a development relay can be traced or run without network limits")
	}
	if c.Chaos != nil {
		if !c.Development {
			return fault.New(fault.InvalidArgument, "chaos requires a development relay")
		}
		if err := c.Chaos.check(); err != nil {
			return err
		}
	}
	c.Timeouts.SetDefaults(c.Development)
	if c.Timeouts.Spread >= c.Timeouts.Drain {
		return fault.New(fault.InvalidArgument, "the drain timeout (%s) must be longer than the spread (%s)", c.Timeouts.Drain, c.Timeouts.Spread)
	}
	if (c.TLSCert == "") != (c.TLSKey == "") {
		return fault.New(fault.InvalidArgument, "TLS needs both a certificate and a key")
	}
	if err := c.checkACME(); err != nil {
		return err
	}
	if err := c.checkSelfSigned(); err != nil {
		return err
	}
	if (c.TLSCert != "" || c.ACME.Domain != "" || c.SelfSigned) && c.Timeouts.Heartbeat >= c.Timeouts.Write {
		// HTTP/2 resets a stream that is silent for the write timeout.
		return fault.New(fault.InvalidArgument, "with TLS, the heartbeat interval (%s) must be shorter than the write timeout (%s)", c.Timeouts.Heartbeat, c.Timeouts.Write)
	}
	if c.Clock == nil {
		c.systemClock = true
		if c.Elapsed == nil {
			c.Elapsed = Stopwatch()
		}
		c.Clock = func() int64 { return time.Now().Unix() }
	}
	if c.Log == nil {
		c.Log = slog.DiscardHandler
	}
	return nil
}

// Stopwatch returns a Config.Elapsed that counts from now by the system's
// monotonic clock.
func Stopwatch() func() int64 {
	start := time.Now()
	return func() int64 { return int64(time.Since(start) / time.Second) }
}

func (c *Config) urls() wire.URLPolicy {
	if c.Development {
		return wire.Development
	}
	return wire.Production
}

// pressureDivisor shortens a client's timeout while others wait for its memory.
const pressureDivisor = 12

// workerCount is the number of pooled goroutines, which keep their large stacks.
const workerCount = 8

// kelCacheEntries limits the cache of verified logs, each about 100 KB.
const kelCacheEntries = 512

// Server is a relay with its store open.
type Server struct {
	config   Config
	audience string // canonical public URL; set before the first request
	basePath string // path of the public URL, "" if it has none
	db       store.Store
	cluster  *pgdb.DB        // db, if it is shared with other instances; otherwise nil
	folder   *ownerfile.Lock // of the data folder, if cluster is set
	kels     *kel.Cache      // of the logs in documents
	states   *states         // of the logs in the store
	hub      *hub
	waker    *waker // nil where wake hints are not offered
	limiter  *limiter
	log      *slog.Logger
	drains   chan Drain // requested by the operator

	uploads     *uploads.Service
	uploadClock func() int64 // Config.Clock, unless that has jumped ahead

	bounds      atomic.Pointer[Limits] // see limits
	connections *connections           // of the main listener
	requests    atomic.Int64           // in progress over HTTP/2
	certificate *certificate           // nil without Config.TLSCert
	issuer      *issuer                // nil without Config.ACME
	ops         net.Listener           // see MoveOperations
	closed      atomic.Bool            // by this instance's own setting
	storeClosed atomic.Bool            // as last read from the store
	bans        bans
	prober      prober
	forwarded   forwarded
	disk        *disk
	metrics     *metrics
	bodies      *memory // of requests
	pages       *memory // for inbox pages and stream events
	answers     *memory // for responses to unauthenticated requests
	permits     *admission.PermitCache
	workers     *workerPool
	salt        []byte // of pseudonyms in the log

	traceOrder sync.Mutex // see inTraceOrder
}

// New opens the store of a relay. Codes: invalid_argument (the configuration),
// storage_failed, lock_busy (another relay has the store open).
func New(c Config) (*Server, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	c.Timeouts.Sweep = failpoint.Every(c.Timeouts.Sweep)
	s := &Server{
		config:      c,
		audience:    c.PublicURL,
		basePath:    basePath(c.PublicURL),
		kels:        kel.NewCache(kelCacheEntries),
		states:      newStates(),
		bodies:      newMemory(c.Limits.BodyMemory, c.Timeouts.Body/pressureDivisor),
		pages:       newMemory(c.Limits.BodyMemory, c.Timeouts.Write/pressureDivisor),
		answers:     newMemory(c.Limits.BodyMemory, c.Timeouts.Write/pressureDivisor),
		permits:     admission.NewPermitCache(permitCacheEntries),
		hub:         newHub(c.Limits.StreamsPerIdentity, c.Limits.Streams),
		limiter:     newLimiter(),
		disk:        &disk{path: c.DBPath},
		log:         slog.New(c.Log),
		drains:      make(chan Drain, 1),
		connections: newConnections(connectionLimit(c.Limits.Connections)),
		metrics:     newMetrics(c.Clock()),
		salt:        suite.RandomBytes(16),
	}
	s.setLimits(c.Limits)
	if err := s.openTLS(); err != nil {
		return nil, err
	}
	if err := s.openStore(context.Background()); err != nil {
		return nil, err
	}
	if err := s.openUploads(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.startRegistration(context.Background()); err != nil {
		return nil, errors.Join(markUnavailable(err), s.Close())
	}
	if err := s.removeSnapshots(); err != nil {
		s.log.Warn("cannot remove an unfinished backup", "error", err)
	}
	_ = s.loadBans(context.Background()) // it has been logged, and followBans retries
	if c.offersWakes() {
		s.waker = newWaker(c, s.db, s.hub.listening, s.log, &s.metrics.wakes)
		s.waker.cluster = s.cluster
	}
	return s, nil
}

// warnClockGap logs if the store is keeping queued packets that the clock says have
// aged while the relay was down.
func (s *Server) warnClockGap(gap int64) {
	if gap == 0 {
		return
	}
	if stats, err := s.db.Stats(context.Background(), s.config.Clock()); err == nil && stats.Entries > 0 {
		s.log.Warn("the clock is far ahead of the store's last recorded time; unless the relay was down that long, correct the clock",
			"ahead", (time.Duration(gap) * time.Second).String(), "packets_kept", stats.Entries)
	}
}

// storeOptions connects the store to the metrics and the log.
func (s *Server) storeOptions() relaydb.Options {
	return relaydb.Options{
		Generation: cmp.Or(s.config.generation, s.config.Clock()),
		Elapsed:    failpoint.Stopwatch(s.config.Elapsed),
		Observe:    s.metrics.committed,
		Damaged: func(reason string) {
			s.log.Error("quarantined a corrupt packet", "reason", reason)
		},
	}
}

// Close closes the store. Call it when Serve has returned.
func (s *Server) Close() error {
	s.hub.drain(0)
	s.hub.cut()
	<-s.hub.empty
	s.workers.close()
	defer s.prober.close()
	var err error
	if s.uploads != nil {
		err = s.uploads.Close()
	}
	err = errors.Join(err, s.db.Close())
	if s.folder != nil {
		err = errors.Join(err, s.folder.Release())
	}
	return err
}

// sweep periodically deletes expired data until ctx is cancelled.
func (s *Server) sweep(ctx context.Context) {
	ticker := time.NewTicker(s.config.Timeouts.Sweep)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := s.config.Clock()
		s.limiter.forget(now)
		if s.cluster != nil {
			s.waker.rescan() // another instance may have died before it scheduled a wake
		}
		if err := s.collect(ctx, now); err != nil && ctx.Err() == nil {
			s.log.Error("sweep failed", "error", err)
		}
	}
}

// descriptorOptions returns the options for verifying published documents.
func (s *Server) descriptorOptions() descriptor.Options {
	return descriptor.Options{URLs: s.config.urls(), KELs: s.kels}
}

func (s *Server) registrationOptions() relayapi.Options {
	return relayapi.Options{URLs: s.config.urls(), KELs: s.kels}
}
