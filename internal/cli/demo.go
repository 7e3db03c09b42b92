package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/cli/tuicmd"
)

func newDemoCmd(a *command.Invocation) *cobra.Command {
	c := &cobra.Command{
		Use:   "demo",
		Short: "Watch two new identities exchange a message",
		Long: `Start a relay on this machine, create two temporary identities and exchange a
message between them. Each step shows the command that it runs. The demo needs
no internet connection and removes its files when it exits.

With --tui, the demo opens ace tui on sample conversations, a contact request
and an agent that answers every text. With --web, it prints a link to the page
of ace web with the same conversations. With --mesh, it stops the relay and
passes a message through a neighbour that stores it until the recipient appears.`,
		Example: "  ace demo\n  ace demo --tui\n  ace demo --web\n  ace demo --mesh",
	}
	tui := c.Flags().Bool("tui", false, "open the full-screen inbox on sample conversations")
	web := c.Flags().Bool("web", false, "serve the page for a browser on sample conversations")
	mesh := c.Flags().Bool("mesh", false, "exchange a message through a neighbour, without a relay")
	return a.Leaf(c, 0, 0, nil, func(ctx context.Context, _ []string) error {
		if *mesh && *tui {
			return apperr.Usagef("--mesh and --tui cannot be used together")
		}
		if *web && (*mesh || *tui) {
			return apperr.Usagef("--web cannot be used together with --mesh or --tui")
		}
		if *mesh {
			return runDemo(ctx, &demo{app: a, transcript: a.IO.Out}, (*demo).meshStory)
		}
		if !*tui && !*web {
			return runDemo(ctx, &demo{app: a, transcript: a.IO.Out}, (*demo).story)
		}
		show := (*demo).showInbox
		if *web {
			show = (*demo).showWeb
		} else if err := tuicmd.CheckTerminal(a); err != nil {
			return apperr.SetHint(err, "ace demo, without --tui, prints an exchange as text")
		}
		a.Say("Starting a relay and creating sample conversations...")
		return runDemo(ctx, &demo{app: a, transcript: io.Discard, relayFlags: []string{"--echo"}}, show)
	})
}

// demo is a run of ace demo. It runs the same commands that it shows.
type demo struct {
	app        *command.Invocation
	dir        string
	transcript io.Writer
	relayFlags []string
	stopRelay  func() error // may be called more than once
}

// runDemo calls play with the URL of a relay, in a temporary folder.
func runDemo(ctx context.Context, d *demo, play func(*demo, context.Context, string) error) error {
	d.app.IO.CatchSignals()
	dir, err := os.MkdirTemp("", "ace-demo-")
	if err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	defer os.RemoveAll(dir)
	d.dir = dir
	url, stop, err := d.startRelay(ctx)
	if err != nil {
		return err
	}
	d.stopRelay = sync.OnceValue(stop)
	err = play(d, ctx, url)
	return errors.Join(err, d.stopRelay())
}

// startRelay runs ace relay serve until stop is called.
func (d *demo) startRelay(ctx context.Context) (url string, stop func() error, err error) {
	d.showStep("Start a relay on this machine, with its store in a temporary folder.")
	d.showCommand("relay", "ace", "relay", "serve", "--dev")
	ctx, cancel := context.WithCancel(ctx)
	out := &firstLine{line: make(chan string, 1)}
	var stderr errorBuffer
	ended := make(chan int, 1)
	go func() {
		o := d.ioOf("relay", out, &stderr)
		ended <- Run(ctx, append([]string{"relay", "serve", "--dev"}, d.relayFlags...), o)
	}()
	select {
	case line := <-out.line:
		d.show(line)
	case <-ended:
		cancel()
		return "", nil, fmt.Errorf("the relay did not start: %s", stderr.String())
	}
	stop = func() error {
		cancel()
		if status := <-ended; status != apperr.ExitOK {
			return fmt.Errorf("the relay exited with status %d: %s", status, stderr.String())
		}
		return nil
	}
	sub := command.NewInvocation(d.ioOf("relay", io.Discard, io.Discard))
	url, err = sub.DevRelays().Find()
	if err != nil {
		return "", nil, errors.Join(err, stop())
	}
	return url, stop, nil
}

// story runs the exchange step by step.
func (d *demo) story(ctx context.Context, url string) error {
	_, host, _ := strings.Cut(url, "://")
	bob := "@bob@" + host
	script := []struct {
		title string
		lines [][]string
	}{
		{"Create two identities and publish them at the relay.", [][]string{
			{"alice", "init", "--yes", "--relay", "dev", "--handle", "alice"},
			{"bob", "init", "--yes", "--relay", "dev", "--handle", "bob", "--contact", "open"},
		}},
		{"Alice looks Bob up by his handle and asks for contact.", [][]string{
			{"alice", "lookup", bob},
			{"alice", "connect", bob, "--profile", config.ProfileText, "--note", "it is Alice"},
		}},
		{"Bob fetches the request, reads the note and accepts.", [][]string{
			{"bob", "pull"},
			{"bob", "contact", "requests"},
			{"bob", "contact", "accept", aliceID, "--name", "alice"},
		}},
		{"Alice fetches his answer and sends a message that only he can decrypt.", [][]string{
			{"alice", "pull"},
			{"alice", "send", bob, "hello Bob", "--request-id", demoRequest},
		}},
		{"Bob fetches the message, which returns a signed receipt, and reads it.", [][]string{
			{"bob", "pull"},
			{"bob", "read", messageID},
		}},
		{"Alice fetches the receipt: the message is delivered.", [][]string{
			{"alice", "pull"},
			{"alice", "outbox", "show", messageID},
		}},
	}
	for _, step := range script {
		d.showStep(step.title)
		for _, line := range step.lines {
			if err := d.command(ctx, line[0], line[1:]); err != nil {
				return err
			}
		}
	}
	return nil
}

// demoIndent precedes each line of a command's output.
const demoIndent = "  "

// Placeholders for abbreviated IDs that are known only when the script runs.
const (
	aliceID     = "ALICE"
	messageID   = "MESSAGE"
	demoRequest = "greeting"
)

// command shows and runs one command of a person.
func (d *demo) command(ctx context.Context, who string, args []string) error {
	args = append([]string{}, args...)
	for i, arg := range args {
		var err error
		switch arg {
		case aliceID:
			args[i], err = d.ask(ctx, "alice", "identity", "show", "--jq", ".ace_id[:27]")
		case messageID:
			args[i], err = d.ask(ctx, "alice", "outbox", "list", "--jq", ".[0].message_id[:8]")
		}
		if err != nil {
			return err
		}
	}
	d.showCommand(who, append([]string{"ace"}, args...)...)
	out, err := d.run(ctx, who, args)
	d.show(out)
	return err
}

// ask runs a command that is not shown and returns what it prints.
func (d *demo) ask(ctx context.Context, who string, args ...string) (string, error) {
	out, err := d.run(ctx, who, args)
	return strings.TrimSpace(out), err
}

func (d *demo) run(ctx context.Context, who string, args []string) (string, error) {
	var out bytes.Buffer
	var stderr errorBuffer
	o := d.ioOf(who, &out, &stderr)
	if status := Run(ctx, args, o); status != apperr.ExitOK {
		return out.String(), fmt.Errorf("ace %s exited with status %d: %s", strings.Join(args, " "), status, strings.TrimSpace(stderr.String()))
	}
	return out.String(), nil
}

// ioOf returns one participant's IO, with separate data and configuration folders
// and terminal layout.
func (d *demo) ioOf(who string, out, stderr io.Writer) command.IO {
	dir := filepath.Join(d.dir, who)
	env := map[string]string{
		"HOME": dir, "ACE_HOME": filepath.Join(dir, "ace"), "XDG_CONFIG_HOME": filepath.Join(dir, "config"),
		"XDG_RUNTIME_DIR": filepath.Join(d.dir, "runtime"),
	}
	if !d.app.Colored(d.app.IO.OutTTY) {
		env["ACE_COLOR"] = "never"
	}
	return command.IO{
		In: strings.NewReader(""), Out: out, Err: stderr, Now: d.app.Now,
		OutTTY: true, Columns: max(1, cmp.Or(d.app.IO.Columns, helpWidth)-len(demoIndent)),
		Getenv:   func(name string) (string, bool) { v, ok := env[name]; return v, ok },
		Unsetenv: func(name string) { delete(env, name) },
	}
}

func (d *demo) showStep(title string) { fmt.Fprintf(d.transcript, "\n# %s\n", title) }

// showCommand prints a command as it is typed in a shell.
func (d *demo) showCommand(who string, args ...string) {
	for i, arg := range args {
		args[i] = view.ShellQuote(arg)
	}
	fmt.Fprintf(d.transcript, "%s$ %s\n", who, strings.Join(args, " "))
}

func (d *demo) show(text string) {
	for line := range strings.Lines(text) {
		fmt.Fprintln(d.transcript, demoIndent+strings.TrimRight(line, "\n"))
	}
}

// firstLine passes on the first line that is written to it.
type firstLine struct {
	line chan string
	text []byte
	done bool
}

func (w *firstLine) Write(p []byte) (int, error) {
	w.text = append(w.text, p...)
	if i := bytes.IndexByte(w.text, '\n'); i >= 0 && !w.done {
		w.done = true
		w.line <- string(w.text[:i])
	}
	return len(p), nil
}
