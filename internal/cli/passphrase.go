package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
)

// passphraseSource says where a passphrase comes from. There is no source on
// the command line itself, which other users of the machine can read.
type passphraseSource struct {
	// Source is prompt, file, command or none; "" is not said.
	Source string `toml:"source"`
	// File holds the passphrase in its first line.
	File string `toml:"file"`
	// Command prints the passphrase; the first element is the program.
	Command []string `toml:"command"`
	// Timeout bounds the command, as in "5s".
	Timeout duration `toml:"timeout"`

	fd    *int   `toml:"-"` // file descriptor of the first line, nil for none
	shell string `toml:"-"` // a command for the shell
}

// sourceNone is the source of an identity whose keys are not encrypted.
const sourceNone = "none"

const (
	passphraseLimit   = 4096 // bytes
	passphraseTimeout = time.Minute
)

// check refuses a source whose parts do not fit together.
func (s passphraseSource) check() error {
	switch s.Source {
	case "", "prompt", sourceNone:
		if s.File != "" || len(s.Command) > 0 {
			return fmt.Errorf("passphrase: source %q with a file or a command", s.Source)
		}
	case "file":
		if s.File == "" {
			return errors.New("passphrase: source \"file\" without file")
		}
	case "command":
		if len(s.Command) == 0 {
			return errors.New("passphrase: source \"command\" without command")
		}
	default:
		return fmt.Errorf("passphrase: source is prompt, file, command or none, not %q", s.Source)
	}
	return nil
}

// given reports whether an option names a source.
func (s passphraseSource) given() bool { return s.File != "" || s.shell != "" || s.fd != nil }

// read gets the passphrase from the source, nil when it names none.
func (s passphraseSource) read(ctx context.Context, o Process) ([]byte, error) {
	var text []byte
	var err error
	switch {
	case s.fd != nil:
		text, err = readDescriptor(ctx, *s.fd, o)
	case s.shell != "":
		text, err = runForPassphrase(ctx, o, []string{"sh", "-c", s.shell}, passphraseTimeout)
	case s.File != "" && o.isCredential(s.File):
		text, err = readCredential(s.File)
	case s.File != "":
		text, err = ownerfile.Read(s.File, passphraseLimit)
	case len(s.Command) > 0:
		timeout := passphraseTimeout
		if s.Timeout.Duration > 0 {
			timeout = s.Timeout.Duration
		}
		text, err = runForPassphrase(ctx, o, s.Command, timeout)
	default:
		return nil, nil
	}
	if err != nil {
		return nil, s.fails(hintf(fault.Wrapf(fault.IdentityUnavailable, err, "passphrase"), sourceHint))
	}
	if len(text) > passphraseLimit {
		return nil, fault.New(fault.IdentityUnavailable, "the passphrase source gave more than %d bytes", passphraseLimit)
	}
	line, _, _ := bytes.Cut(text, []byte("\n"))
	line = bytes.TrimSuffix(line, []byte("\r"))
	if len(line) == 0 {
		return nil, s.fails(hintf(fault.New(fault.IdentityUnavailable, "the passphrase source gave an empty line"), sourceHint))
	}
	return line, nil
}

// sourceError is the failure of a source that can be asked again, and may give a
// passphrase then: a command that needs a service which starts later.
type sourceError struct{ error }

func (e sourceError) Unwrap() error { return e.error }

// fails returns err as a sourceError, unless the source gives what it has once.
func (s passphraseSource) fails(err error) error {
	if s.fd != nil {
		return err
	}
	return sourceError{err}
}

// sourceHint helps with a source that gives no passphrase.
const sourceHint = "the first line of the file, descriptor or output of the command is the passphrase"

func readCredential(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, passphraseLimit+1))
}

func readDescriptor(ctx context.Context, fd int, o Process) ([]byte, error) {
	in := o.In
	if fd != 0 {
		f := os.NewFile(uintptr(fd), "passphrase")
		if f == nil {
			return nil, fmt.Errorf("file descriptor %d is not open", fd)
		}
		defer f.Close()
		in = f
	}
	line, err := interruptible(ctx, func() (string, error) { return readLine(in) })
	return []byte(line), err
}

func runForPassphrase(ctx context.Context, o Process, argv []string, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stderr = o.Err
	cmd.WaitDelay = time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	text, readErr := io.ReadAll(io.LimitReader(out, passphraseLimit+1))
	out.Close() // a command that goes on writing would never end
	err = cmd.Wait()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("has not ended within %s", timeout)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", argv[0], err)
	}
	return text, readErr
}

// usesStdin reports whether the passphrase is read from standard input.
func (s passphraseSource) usesStdin() bool { return s.fd != nil && *s.fd == 0 }
