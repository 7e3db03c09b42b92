package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// crocRows alternates a transfer with ace and one with croc.
func crocRows(ctx context.Context, o options) ([]row, error) {
	var ours, theirs []time.Duration
	for range o.rounds {
		s := newStage(ctx, o.ace, nil)
		ours = append(ours, s.transfer(o.size))
		took, err := timeCroc(ctx, o.croc, s.path("source"))
		closeErr := s.close()
		if err := cmp.Or(closeErr, err); err != nil {
			return nil, err
		}
		theirs = append(theirs, took)
	}
	a, b := median(ours), median(theirs)
	return []row{{
		fmt.Sprintf("time for %d MiB, sender to saved file ÷ croc --no-compress", o.size), "≤ 1.5", ratio(a, b),
		fmt.Sprintf("%.2f s, %.2f s", a.Seconds(), b.Seconds()),
	}}, nil
}

// crocChild is the first argument with which this program runs [runCroc].
const crocChild = "croc-in-namespace"

// timeCroc times croc in a new network namespace with an empty environment, because croc
// looks up its public relay when it starts.
func timeCroc(ctx context.Context, croc, source string) (time.Duration, error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	ip, err := exec.LookPath("ip")
	if err != nil {
		return 0, err
	}
	if croc, err = filepath.Abs(croc); err != nil {
		return 0, err
	}
	cmd := exec.CommandContext(ctx, "unshare", "--map-root-user", "--net", self, crocChild, ip, croc, source)
	cmd.Env, cmd.Stderr = []string{}, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("croc in a network namespace: %w", err)
	}
	return time.ParseDuration(strings.TrimSpace(string(out)))
}

// runCroc sends source through a croc relay on loopback, and prints how long that took.
func runCroc(ctx context.Context, ip, croc, source string) error {
	const relay = "127.0.0.1:9009"
	if interfaces, err := net.Interfaces(); err != nil || len(interfaces) == 0 || interfaces[0].Flags&net.FlagUp != 0 {
		return cmp.Or(err, errors.New("this is not a new network namespace"))
	}
	home := filepath.Join(filepath.Dir(source), "croc")
	if err := exec.Command(ip, "link", "set", "lo", "up").Run(); err != nil {
		return err
	}
	if err := os.Mkdir(home, 0o700); err != nil {
		return err
	}
	ctx, stop := context.WithTimeout(ctx, 5*time.Minute)
	defer stop()
	command := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, croc, args...)
		cmd.Dir, cmd.Env = home, []string{"HOME=" + home, "CROC_SECRET=0000-benchmark-code"}
		return cmd
	}
	server := command("relay", "--host", "127.0.0.1")
	if err := server.Start(); err != nil {
		return err
	}
	defer func() { stop(); server.Wait() }()
	time.Sleep(time.Second) // it does not say when it listens

	start := time.Now()
	sender := command("--relay", relay, "--no-compress", "--ignore-stdin", "send", "--no-local", source)
	if err := startUntil(sender, "other computer"); err != nil {
		return err
	}
	defer func() { stop(); sender.Wait() }()
	if out, err := command("--relay", relay, "--yes", "--ignore-stdin").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	took := time.Since(start)
	sent, _ := os.Stat(source)
	if got, err := os.Stat(filepath.Join(home, filepath.Base(source))); err != nil || got.Size() != sent.Size() {
		return cmp.Or(err, errors.New("the file is incomplete"))
	}
	_, err := fmt.Println(took)
	return err
}

// startUntil starts a command and waits for a line with text on its standard error.
func startUntil(cmd *exec.Cmd, text string) error {
	out, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if strings.Contains(lines.Text(), text) {
			go io.Copy(io.Discard, out) // Wait closes the pipe
			return nil
		}
	}
	waitErr := cmd.Wait()
	return cmp.Or(waitErr, fmt.Errorf("%s did not print %q", cmd, text))
}
