// Package listencmd implements ace listen: its events, handlers and systemd unit.
package listencmd
