package relaysvc_test

import (
	"syscall"
	"testing"

	"github.com/ace-toolkit/ace/relaysvc"
)

// TestConnectionsLeaveFilesToTheStore checks that connections cannot use up all
// file descriptors. The relay exits if its store cannot open a file.
func TestConnectionsLeaveFilesToTheStore(t *testing.T) {
	var before syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before))
	fewer := before
	fewer.Cur = 1000
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &fewer))
	t.Cleanup(func() { must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before)) })

	r := start(t, func(c *relaysvc.Config) { c.Limits.Connections = 5000 })
	r.scrape().want("connections_limit", 750)
	must(t, r.server.Reload(relaysvc.Limits{Connections: 600}))
	r.scrape().want("connections_limit", 600)
	must(t, r.server.Reload(relaysvc.Limits{Connections: 5000}))
	r.scrape().want("connections_limit", 750)
}
