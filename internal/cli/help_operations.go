package cli

const operationsHelp = `A relay stores encrypted packets until their recipients fetch and acknowledge
them. It also serves the signed documents of registered identities. It cannot
read or forge messages.

FILES
  DATA/relay.db         the database, with its -wal and -shm files
  DATA/packets-*.log    the packets; they form one store with the database, so
                        never copy these files while the relay runs
  DATA/relay.db.lock    held by the process that has the store open
  DATA/admin.sock       socket for the commands below, for the relay's user and
                        root only; move it with --admin-socket or
                        ACE_RELAY_ADMIN_SOCKET
  DATA/audit.log        append-only log of operator actions, as JSON lines
  DATA/acme/            with --domain: the ACME account key and the certificate

The folder has mode 0700, and the files and socket have mode 0600. The relay
refuses to start if other users can read them.

SIGNALS
  TERM, INT             drain and exit; a second signal exits immediately
  HUP                   reload the certificate, the limits and registration
  USR1                  turn verbose logging on or off

A packet is on disk before its sender gets {"ok":true}. It survives kill -9 and
power loss, and stays until its recipient acknowledges it or it expires.

EXIT STATUS
  0    The relay drained. After a second signal the status is 130 or 143.
  2    The configuration is invalid. ace relay check-config lists all errors.
  31   Another process has the store open. The error message names it.
  33   The disk failed. The relay does not retry, because after a failed write a
       disk may report success for data that it lost. Check the disk, run
       ace relay verify, then restart the relay.

ROUTINE TASKS
  ace relay status           check that the relay is serving
  ace relay backup -o FILE   save a verified backup, also while the relay runs
  ace relay verify           check every packet's digest while the relay runs
  ace relay id list          list registered identities and their queue sizes
  ace relay invite           create a registration code for a private relay
  ace relay ban NETWORK      refuse all requests from a client network
  ace relay drain            stop the relay without a signal

MONITORING
GET /health/ready returns 503 before the relay stops accepting connections, so
that a load balancer can redirect traffic. If it was polled in the last minute,
the relay waits for all of timeouts.spread. GET /metrics returns the metrics.
Alert on the oldest queued entry, free disk space and quarantined rows.

RESTORING A BACKUP
Packets acknowledged after the backup are delivered again, and their recipients
detect the duplicates. Packets that arrived after the backup are lost unless
their senders retry. Senders retry for seven days.
`
