package config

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
	"github.com/ace-toolkit/ace/internal/apperr"
)

// PassphraseSource says where a passphrase comes from. There is no source on
// the command line itself, which other users of the machine can read.
type PassphraseSource struct {
	// Source is prompt, file, command or none; "" is not said.
	Source string `toml:"source"`
	// File holds the passphrase in its first line.
	File string `toml:"file"`
	// Command prints the passphrase; the first element is the program.
	Command []string `toml:"command"`
	// Timeout bounds the command, as in "5s".
	Timeout duration `toml:"timeout"`

	FD    *int   `toml:"-"` // file descriptor of the first line, nil for none
	Shell string `toml:"-"` // a command for the shell
}

// SourceNone is the source of an identity whose keys are not encrypted.
const SourceNone = "none"

const (
	passphraseLimit   = 4096 // bytes
	passphraseTimeout = time.Minute
)

// check refuses a source whose parts do not fit together.
func (s PassphraseSource) check() error {
	switch s.Source {
	case "", "prompt", SourceNone:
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

// Given reports whether an option names a source.
func (s PassphraseSource) Given() bool { return s.File != "" || s.Shell != "" || s.FD != nil }

// Read gets the passphrase from the source, nil when it names none.
func (s PassphraseSource) Read(ctx context.Context, o Process) ([]byte, error) {
	var text []byte
	var err error
	switch {
	case s.FD != nil:
		text, err = ReadDescriptor(ctx, *s.FD, o)
	case s.Shell != "":
		text, err = runForPassphrase(ctx, o, []string{"sh", "-c", s.Shell}, passphraseTimeout)
	case s.File != "" && o.IsCredential(s.File):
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
		return nil, s.fails(apperr.Hintf(fault.Wrapf(fault.IdentityUnavailable, err, "passphrase"), sourceHint))
	}
	if len(text) > passphraseLimit {
		return nil, fault.New(fault.IdentityUnavailable, "the passphrase source gave more than %d bytes", passphraseLimit)
	}
	line, _, _ := bytes.Cut(text, []byte("\n"))
	line = bytes.TrimSuffix(line, []byte("\r"))
	if len(line) == 0 {
		return nil, s.fails(apperr.Hintf(fault.New(fault.IdentityUnavailable, "the passphrase source gave an empty line"), sourceHint))
	}
	return line, nil
}

// SourceError is the failure of a source that can be asked again, and may give a
// passphrase then: a command that needs a service which starts later.
type SourceError struct{ error }

func (e SourceError) Unwrap() error { return e.error }

// fails returns err as a SourceError, unless the source gives what it has once.
func (s PassphraseSource) fails(err error) error {
	if s.FD != nil {
		return err
	}
	return SourceError{err}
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

func ReadDescriptor(ctx context.Context, fd int, o Process) ([]byte, error) {
	in := o.In
	if fd != 0 {
		f := os.NewFile(uintptr(fd), "passphrase")
		if f == nil {
			return nil, fmt.Errorf("file descriptor %d is not open", fd)
		}
		defer f.Close()
		in = f
	}
	line, err := Interruptible(ctx, func() (string, error) { return ReadLine(in) })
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

// UsesStdin reports whether the passphrase is read from standard input.
func (s PassphraseSource) UsesStdin() bool { return s.FD != nil && *s.FD == 0 }
