package relaycmd

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/relaysvc"
	"github.com/ace-toolkit/ace/relaysvc/relayadmin"
)

// socketPath returns the path of the admin socket, by default in the data
// folder. A path that is too long is a usage error.
func socketPath(data, socket string) (string, error) {
	if socket == "" {
		socket = filepath.Join(data, adminSocket)
	}
	if err := relayadmin.CheckPath(socket); err != nil {
		return "", apperr.SetHint(apperr.Usagef("%v", err), "--admin-socket PATH sets a shorter path; use a folder that only you can access")
	}
	return socket, nil
}

// openRelay opens the relay's store and serves its admin socket, unless that is "".
// Call closeAll after the drain, so that ace relay status works until then.
func openRelay(ctx context.Context, a *command.Invocation, config relaysvc.Config, socket string) (server *relaysvc.Server, closeAll func() error, err error) {
	ctx, cancel := a.GivenDeadline(ctx)
	defer cancel()
	admin := &adminServer{socket: socket, log: config.Log, starting: relayadmin.Starting{Stop: cancel}}
	if config.Database.URL != "" {
		// Commands should learn that the relay is waiting. If another relay has the
		// socket, opening the store gives the more useful error.
		_ = admin.listen(ctx)
	}
	if server, err = awaitStore(ctx, config, admin.starting.Waiting); err != nil {
		return nil, nil, errors.Join(err, admin.stop())
	}
	closeAll = func() error { return errors.Join(admin.stop(), server.Close()) }
	if err := admin.ready(ctx, server, filepath.Dir(config.DBPath)); err != nil {
		return nil, nil, errors.Join(err, closeAll())
	}
	return server, closeAll, nil
}

// The pauses between attempts to reach the database at start, and between reports.
const (
	databaseRetry  = time.Second
	databaseReport = 30 * time.Second
)

// awaitStore opens the relay's store. While the database is unavailable, it calls
// waiting with the cause and retries until ctx is done.
func awaitStore(ctx context.Context, config relaysvc.Config, waiting func(error)) (*relaysvc.Server, error) {
	var reported time.Time
	for {
		server, err := relaysvc.New(config)
		if fault.CodeOf(err) == fault.InvalidArgument {
			return nil, apperr.Usagef("%v", err)
		}
		if !errors.Is(err, relaysvc.ErrDatabaseUnavailable) {
			return server, err
		}
		waiting(err)
		if time.Since(reported) >= databaseReport {
			reported = time.Now()
			slog.New(config.Log).Error("waiting for the database", "error", err)
		}
		select {
		case <-time.After(databaseRetry):
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.Canceled) {
				return nil, command.ErrDrained
			}
			return nil, err
		}
	}
}

// adminServer is the admin socket of a relay.
type adminServer struct {
	socket   string
	log      slog.Handler
	starting relayadmin.Starting
	audit    *relayadmin.AuditLog // nil until ready
	cancel   context.CancelFunc   // nil until listen
	ended    chan error
}

// listen serves the socket in the background, unless it does so already.
func (s *adminServer) listen(ctx context.Context) error {
	if s.socket == "" || s.cancel != nil {
		return nil
	}
	ln, err := relayadmin.Listen(s.socket)
	if err != nil {
		return err
	}
	ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	s.ended = make(chan error, 1)
	go func() { s.ended <- s.starting.Serve(ctx, ln, s.log) }()
	return nil
}

// ready connects the socket to a relay whose store is open, so that no other relay
// uses the same data folder.
func (s *adminServer) ready(ctx context.Context, server *relaysvc.Server, data string) (err error) {
	if s.socket == "" {
		return nil
	}
	if s.audit, err = relayadmin.OpenAuditLog(filepath.Join(data, "audit.log")); err != nil {
		return err
	}
	s.starting.Ready(relayadmin.Relay{Operator: server.Operator(), Audit: s.audit})
	return s.listen(ctx)
}

func (s *adminServer) stop() (err error) {
	if s.cancel != nil {
		s.cancel()
		err = <-s.ended
	}
	if s.audit != nil {
		err = errors.Join(err, s.audit.Close())
	}
	return err
}
