package relayconf

// Key describes one setting.
type Key struct {
	// Name is the key in the file, with its table: limits.queue_bytes.
	Name string
	// Flag is the option of the command line without its hyphens, or "".
	Flag string
	// Kind says how a value is written.
	Kind Kind
	// Doc says what the setting does, in one line, with its unit.
	Doc string
	// Live is true if a running relay applies a change on SIGHUP.
	Live bool

	at func(*Settings) any // pointer to the value
}

// Kind is a form of values.
type Kind string

// The kinds of values.
const (
	KindText     Kind = "text"
	KindSecret   Kind = "secret text" // never printed
	KindBool     Kind = "true or false"
	KindCount    Kind = "number"
	KindBytes    Kind = "bytes"    // a number, or text with a unit: "64MiB"
	KindDuration Kind = "duration" // "90s", "2m"
	KindList     Kind = "list of texts"
	KindLevel    Kind = "level" // debug, info, warn or error
)

// Keys returns every setting, in the order of the reference.
func Keys() []Key {
	return []Key{
		{"public_url", "public-url", KindText, "`URL` that clients use to reach the relay and sign requests for. Required without a domain", false, func(s *Settings) any { return &s.PublicURL }},
		{"listen", "listen", KindText, "`ADDRESS` and port to listen on", false, func(s *Settings) any { return &s.Listen }},
		{"data", "data", KindText, "`DIR` for the relay's database and packet log", false, func(s *Settings) any { return &s.Data }},
		{"trusted_proxies", "trusted-proxy", KindList, "`CIDR` networks of reverse proxies whose X-Forwarded-For header is trusted", false, func(s *Settings) any { return &s.TrustedProxies }},
		{"ops_listen", "ops-listen", KindText, "serve /metrics and the routes under /health/ only on this `ADDRESS` and port", false, func(s *Settings) any { return &s.OpsListen }},
		{"admin_socket", "admin-socket", KindText, "`PATH` of the admin socket; defaults to admin.sock in the data folder", false, func(s *Settings) any { return &s.AdminSocket }},
		{"registration", "registration", KindText, "`MODE` of registration: open to anyone, or closed to all but allowed and invited identities; a closed relay stays closed until this is set to open", true, func(s *Settings) any { return &s.Registration }},
		{"reserved_handles", "", KindList, "handles that cannot be claimed, including their look-alikes", false, func(s *Settings) any { return &s.ReservedHandles }},

		{"database.url", "", KindSecret, "PostgreSQL URL of a store that several instances can share; without it, the store is SQLite in the data folder", false, func(s *Settings) any { return &s.Database.URL }},
		{"database.url_file", "", KindText, "`FILE` that contains database.url, owner-only or a mounted secret", false, func(s *Settings) any { return &s.DatabaseURLFile }},
		{"database.listen_url", "", KindSecret, "direct PostgreSQL URL for notifications, if database.url names a pooler", false, func(s *Settings) any { return &s.Database.ListenURL }},
		{"database.max_bytes", "", KindBytes, "bytes of packets, documents and uploads in PostgreSQL at which the relay refuses new data; unlimited by default", false, func(s *Settings) any { return &s.Database.MaxBytes }},

		{"tls.cert", "tls-cert", KindText, "PEM `FILE` with the certificate chain; enables TLS and is reloaded when it changes", false, func(s *Settings) any { return &s.TLSCert }},
		{"tls.key", "tls-key", KindText, "PEM `FILE` with the certificate's private key, owner-only or a mounted secret", false, func(s *Settings) any { return &s.TLSKey }},
		{"tls.self_signed", "self-signed", KindText, "serve TLS at `HOST[:PORT]` with a key that the relay creates; codes and links carry its fingerprint. The default port is 8420", false, func(s *Settings) any { return &s.SelfSigned }},

		{"acme.domain", "domain", KindText, "serve https://`NAME` on port 443 with a certificate that the relay obtains and renews; accepts the authority's terms of service", false, func(s *Settings) any { return &s.ACME.Domain }},
		{"acme.email", "", KindText, "contact address for the certificate authority", false, func(s *Settings) any { return &s.ACME.Email }},
		{"acme.directory", "", KindText, "ACME directory URL of the certificate authority; defaults to Let's Encrypt", false, func(s *Settings) any { return &s.ACME.Directory }},
		{"acme.ca_file", "", KindText, "PEM `FILE` with additional roots for connections to acme.directory", false, func(s *Settings) any { return &s.ACME.CAFile }},

		{"log.level", "log-level", KindLevel, "minimum `LEVEL` to log: debug, info, warn or error. Refused requests are info, successful ones debug", true, func(s *Settings) any { return &s.LogLevel }},
		{"log.format", "log-format", KindText, "`FORMAT` of the log: text or json", false, func(s *Settings) any { return &s.LogFormat }},
		{"log.metadata", "", KindBool, "log the client network of a request and a salted hash of its caller", false, func(s *Settings) any { return &s.LogMetadata }},

		{"wake.gateways", "", KindList, "gateway URLs allowed for wake hints, or * for any address that is not blocked; empty disables wake hints", false, func(s *Settings) any { return &s.WakeGateways }},

		{"uploads.mode", "uploads", KindText, "`MODE` of file uploads: on, or off to make senders put files into the queue", false, func(s *Settings) any { return &s.UploadMode }},
		{"uploads.identity_bytes", "upload-quota", KindBytes, "`SIZE` limit for all uploads of one identity", false, func(s *Settings) any { return &s.Uploads.IdentityBytes }},
		{"uploads.total_bytes", "upload-total", KindBytes, "`SIZE` limit for the uploads of all identities", false, func(s *Settings) any { return &s.Uploads.TotalBytes }},

		{"limits.queue_entries", "", KindCount, "packets queued per recipient, excluding those from strangers", true, func(s *Settings) any { return &s.Limits.QueueEntries }},
		{"limits.queue_bytes", "", KindBytes, "bytes queued per recipient, excluding those from strangers", true, func(s *Settings) any { return &s.Limits.QueueBytes }},
		{"limits.sender_entries", "", KindCount, "packets of one sender in the queue of one recipient", true, func(s *Settings) any { return &s.Limits.SenderEntries }},
		{"limits.sender_bytes", "", KindBytes, "bytes of one sender in the queue of one recipient", true, func(s *Settings) any { return &s.Limits.SenderBytes }},
		{"limits.network_stored", "", KindBytes, "bytes stored for all identities registered from one client network", true, func(s *Settings) any { return &s.Limits.NetworkStored }},
		{"limits.network_queued", "", KindBytes, "bytes queued for all identities registered from one client network", true, func(s *Settings) any { return &s.Limits.NetworkQueued }},
		{"limits.block_peers", "", KindCount, "peers whose blocks are tracked for one identity", true, func(s *Settings) any { return &s.Limits.BlockPeers }},
		{"limits.streams_per_identity", "", KindCount, "open listen streams per identity", true, func(s *Settings) any { return &s.Limits.StreamsPerIdentity }},
		{"limits.streams", "", KindCount, "open listen streams in total", true, func(s *Settings) any { return &s.Limits.Streams }},
		{"limits.publications", "", KindCount, "registrations, descriptors and cards per minute from one client network", true, func(s *Settings) any { return &s.Limits.Publications }},
		{"limits.strangers_from", "", KindCount, "packets without a permit per minute from one client network", true, func(s *Settings) any { return &s.Limits.StrangersFrom }},
		{"limits.strangers_to", "", KindCount, "packets without a permit per minute to one recipient", true, func(s *Settings) any { return &s.Limits.StrangersTo }},
		{"limits.connections", "", KindCount, "open connections, and HTTP/2 requests in flight. At the limit, a new connection replaces the longest idle one or waits", true, func(s *Settings) any { return &s.Limits.Connections }},
		{"limits.body_memory", "", KindBytes, "bytes of memory for each of: request bodies, inbox pages and streams, and lookups", false, func(s *Settings) any { return &s.Limits.BodyMemory }},
		{"limits.disk_floor", "", KindBytes, "free disk space below which the relay refuses new data", true, func(s *Settings) any { return &s.Limits.DiskFloor }},

		{"timeouts.header", "", KindDuration, "time limit for reading a request's headers", false, func(s *Settings) any { return &s.Timeouts.Header }},
		{"timeouts.body", "", KindDuration, "time limit for reading each 64 KiB of a request's body", false, func(s *Settings) any { return &s.Timeouts.Body }},
		{"timeouts.write", "", KindDuration, "time limit for writing each 64 KiB of a response or stream event", false, func(s *Settings) any { return &s.Timeouts.Write }},
		{"timeouts.idle", "", KindDuration, "how long an idle connection stays open", false, func(s *Settings) any { return &s.Timeouts.Idle }},
		{"timeouts.heartbeat", "", KindDuration, "interval between keep-alive comments on an idle stream", false, func(s *Settings) any { return &s.Timeouts.Heartbeat }},
		{"timeouts.drain", "", KindDuration, "time limit for a graceful shutdown", false, func(s *Settings) any { return &s.Timeouts.Drain }},
		{"timeouts.spread", "", KindDuration, "part of the drain during which streams are asked to reconnect, a few at a time", false, func(s *Settings) any { return &s.Timeouts.Spread }},
		{"timeouts.wake", "", KindDuration, "time limit for one request to a wake gateway", false, func(s *Settings) any { return &s.Timeouts.Wake }},
		{"timeouts.wake_interval", "", KindDuration, "minimum interval between wake hints for one identity", false, func(s *Settings) any { return &s.Timeouts.WakeInterval }},
		{"timeouts.sweep", "", KindDuration, "interval between removals of expired data", false, func(s *Settings) any { return &s.Timeouts.Sweep }},
	}
}

// keyNamed returns the key of that name.
func keyNamed(name string) (Key, bool) {
	for _, k := range Keys() {
		if k.Name == name {
			return k, true
		}
	}
	return Key{}, false
}
