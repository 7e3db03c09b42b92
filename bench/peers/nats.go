package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/ace-toolkit/ace/relaysvc/loadgen"
)

// natsServer is NATS JetStream with one stream in files. By default it answers
// before a message has reached the disk; here it does not.
type natsServer struct {
	body               int
	repo, dir, program string
	started            int
}

func (n *natsServer) name() string { return "nats" }

// prepare builds the server, which is a tool in go.mod. Importing it instead would make
// the linters analyse it.
func (n *natsServer) prepare(ctx context.Context, dir string) error {
	n.dir, n.program = dir, filepath.Join(dir, "nats-server")
	build := exec.CommandContext(ctx, "go", "build", "-C", filepath.Join(n.repo, "bench", "peers"), "-o", n.program, "github.com/nats-io/nats-server/v2")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("building nats-server: %w: %s", err, out)
	}
	return nil
}

func (n *natsServer) close() error { return nil }

func (n *natsServer) session(ctx context.Context, clients int) (*session, error) {
	n.started++
	data := filepath.Join(n.dir, fmt.Sprint(n.started))
	p, url, err := n.start(ctx, data)
	if err != nil {
		return nil, err
	}
	var conns []*nats.Conn
	closeAll := func() error {
		for _, c := range conns {
			c.Close()
		}
		return errors.Join(p.kill(0), os.RemoveAll(data))
	}
	for range clients {
		c, err := nats.Connect(url)
		if err != nil {
			return nil, errors.Join(err, closeAll())
		}
		conns = append(conns, c)
	}
	streams := make([]jetstream.JetStream, clients)
	for i, c := range conns {
		if streams[i], err = jetstream.New(c); err != nil {
			return nil, errors.Join(err, closeAll())
		}
	}
	_, err = streams[0].CreateStream(ctx, jetstream.StreamConfig{
		Name: "messages", Subjects: []string{"messages"}, Storage: jetstream.FileStorage, Replicas: 1,
	})
	if err != nil {
		return nil, errors.Join(err, closeAll())
	}
	run := func(ctx context.Context, pace loadgen.Pace) (*loadgen.Result, error) {
		return loadgen.Run(ctx, pace, func(i int) func() error {
			m := newMessage(n.body)
			return func() error {
				_, err := streams[i].Publish(ctx, "messages", m.next())
				return err
			}
		})
	}
	return &session{run: run, close: closeAll}, nil
}

// start runs a server that keeps its data in a new folder, and returns its URL.
func (n *natsServer) start(ctx context.Context, data string) (*process, string, error) {
	port, err := freePort()
	if err != nil {
		return nil, "", err
	}
	address, path := fmt.Sprint("127.0.0.1:", port), filepath.Join(data, "nats.conf")
	settings := fmt.Appendf(nil, "listen: %q\nmax_payload: 4MB\njetstream { store_dir: %q, sync_interval: always }\n", address, data)
	if err := errors.Join(os.Mkdir(data, 0o700), os.WriteFile(path, settings, 0o600)); err != nil {
		return nil, "", err
	}
	p, err := startProcess(ctx, exec.Command(n.program, "--config", path))
	if err != nil {
		return nil, "", err
	}
	url := "nats://" + address
	err = p.untilReady(ctx, func(context.Context) error {
		c, err := nats.Connect(url)
		if err == nil {
			c.Close()
		}
		return err
	})
	if err != nil {
		return nil, "", errors.Join(err, p.kill(0))
	}
	return p, url, nil
}
