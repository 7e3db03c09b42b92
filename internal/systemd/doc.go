// Package systemd implements readiness, watchdog and socket activation for a
// process that systemd starts.
package systemd
