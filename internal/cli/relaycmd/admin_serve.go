package relaycmd

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"

	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

// adminServer is the running admin socket of a relay.
type adminServer struct {
	socket string
	audit  *relayadmin.AuditLog
	cancel context.CancelFunc
	ended  chan error
}

// socketPath returns the path of the admin socket, by default in the data
// folder. A path that is too long is a usage error.
func socketPath(data, socket string) (string, error) {
	if socket == "" {
		socket = filepath.Join(data, adminSocket)
	}
	if err := relayadmin.CheckPath(socket); err != nil {
		return "", apperr.Hintf(apperr.Usagef("%v", err), "--admin-socket PATH sets a shorter path; use a folder that only you can access")
	}
	return socket, nil
}

// startAdmin serves the admin socket in the background. The caller must have the
// store open, so that no other relay uses the same folder.
func startAdmin(ctx context.Context, server *relaysvc.Server, data, socket string, log slog.Handler) (*adminServer, error) {
	audit, err := relayadmin.OpenAuditLog(filepath.Join(data, "audit.log"))
	if err != nil {
		return nil, err
	}
	ln, err := relayadmin.Listen(socket)
	if err != nil {
		return nil, errors.Join(err, audit.Close())
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s := &adminServer{socket: socket, audit: audit, cancel: cancel, ended: make(chan error, 1)}
	go func() {
		s.ended <- relayadmin.Serve(ctx, ln, relayadmin.Relay{Operator: server.Operator(), Audit: audit, Log: log})
	}()
	return s, nil
}

// stop closes the socket. Call it after the drain, so that ace relay status
// works until then.
func (s *adminServer) stop() error {
	s.cancel()
	return errors.Join(<-s.ended, s.audit.Close())
}
