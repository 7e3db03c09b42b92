package systemd

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ace-toolkit/ace/internal/apperr"
)

// Manager is what the service manager asks of this process: nothing, when it
// did not start it.
type Manager struct {
	Socket   string        // to be told of states, "" for none
	Watchdog time.Duration // between two signs of life at most, 0 for none
}

// Connect reads what the service manager asks for. Child processes are not
// asked the same.
func Connect(takeEnv func(string) string) Manager {
	s := Manager{Socket: takeEnv("NOTIFY_SOCKET")}
	every, pid := takeEnv("WATCHDOG_USEC"), takeEnv("WATCHDOG_PID")
	if n, err := strconv.ParseInt(every, 10, 64); err == nil && n > 0 && (pid == "" || pid == strconv.Itoa(os.Getpid())) {
		s.Watchdog = time.Duration(n) * time.Microsecond
	}
	return s
}

// tellPatience is how long the service manager may take to read what it was told
// before: one that hangs keeps no relay from ending.
const tellPatience = time.Second

// Notify passes a state on, such as READY=1. Nobody can be told of a failure to.
func (s Manager) Notify(state string) {
	if s.Socket == "" {
		return
	}
	conn, err := net.Dial("unixgram", s.Socket) // @ begins an abstract name for net as well
	if err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetWriteDeadline(time.Now().Add(tellPatience))
	_, _ = conn.Write([]byte(state))
}

// AnnounceEnd says once that the relay ends: when it drains, or has ended
// without.
func (s Manager) AnnounceEnd(draining, ended <-chan struct{}) {
	select {
	case <-draining:
	case <-ended:
	}
	s.Notify("STOPPING=1")
}

// RunWatchdog gives signs of life until ctx ends, as long as probe comes back: what it
// says is for GET /health, and no reason to be restarted.
func (s Manager) RunWatchdog(ctx context.Context, probe func(context.Context) error) {
	if s.Watchdog == 0 {
		return
	}
	ticker := time.NewTicker(s.Watchdog / 3)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		in, cancel := context.WithTimeout(ctx, s.Watchdog/3)
		_ = probe(in)
		if in.Err() == nil {
			s.Notify("WATCHDOG=1")
		}
		cancel()
	}
}

// The first file descriptor that the service manager passes on, and the name
// of the socket for operations among them.
const (
	firstInherited = 3
	inheritedOps   = "ops"
)

// InheritedListeners returns the sockets that the service manager opened for
// this process: the main one and, by the name ops, that for operations. Both
// are nil when there is none.
func InheritedListeners(takeEnv func(string) string) (ln, ops net.Listener, err error) {
	pid, count, names := takeEnv("LISTEN_PID"), takeEnv("LISTEN_FDS"), takeEnv("LISTEN_FDNAMES")
	n, err := strconv.Atoi(count)
	if pid != strconv.Itoa(os.Getpid()) || err != nil {
		return nil, nil, nil
	}
	name := strings.Split(names, ":")
	for i := range n {
		got, err := inherited(firstInherited + i)
		into := &ln
		if i < len(name) && name[i] == inheritedOps {
			into = &ops
		}
		if err == nil && *into != nil {
			got.Close()
			err = fmt.Errorf("it is one too many")
		}
		if err != nil {
			CloseAll(ln, ops)
			return nil, nil, apperr.Usagef("file descriptor %d of the service manager: %v", firstInherited+i, err)
		}
		*into = got
	}
	return ln, ops, nil
}

func inherited(fd int) (net.Listener, error) {
	syscall.CloseOnExec(fd)
	f := os.NewFile(uintptr(fd), "inherited")
	defer f.Close()
	return net.FileListener(f)
}

func CloseAll(listeners ...net.Listener) {
	for _, ln := range listeners {
		if ln != nil {
			ln.Close()
		}
	}
}
