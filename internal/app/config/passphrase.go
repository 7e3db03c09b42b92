package config

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/sys/keyring"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// PassphraseSource says where a passphrase comes from. There is no source on
// the command line itself, which other users of the machine can read.
type PassphraseSource struct {
	// Source is prompt, file, command, keyring or none; "" if unset.
	Source string `toml:"source"`
	// File holds the passphrase in its first line.
	File string `toml:"file"`
	// Command prints the passphrase; the first element is the program.
	Command []string `toml:"command"`
	// Timeout bounds the command or the keyring, as in "5s".
	Timeout duration `toml:"timeout" default:"1m"`

	FD    *int   `toml:"-"` // file descriptor of the first line, nil for none
	Shell string `toml:"-"` // a command for the shell

	Entry keyring.Entry `toml:"-"` // the identity's entry in the keyring, "" for none
}

const (
	// SourceNone is the source of an identity whose keys are not encrypted.
	SourceNone = "none"
	// SourceKeyring is the operating system's keyring.
	SourceKeyring = "keyring"
)

const (
	passphraseLimit   = 4096 // bytes
	passphraseTimeout = time.Minute
)

// check infers a missing source from the other keys and refuses keys that
// contradict the source.
func (s *PassphraseSource) check(c checker) {
	hasFile, hasCommand := s.File != "", len(s.Command) > 0
	switch {
	case s.Source != "":
	case hasFile && hasCommand:
		c.fail("source", apperr.SetHint(errors.New("is required when both file and command are set"), changeSourceHint, c.key))
	case hasFile:
		s.Source = "file"
	case hasCommand:
		s.Source = "command"
	}
	c.enum("source", &s.Source, "prompt", "file", "command", SourceKeyring, SourceNone)
	if s.Source == "" {
		delete(c.table, "source")
		return
	}
	c.table["source"] = s.Source
	switch {
	case s.Source == "file" && !hasFile, s.Source == "command" && !hasCommand:
		c.fail("source", fmt.Errorf("is %q, but %s is not set", s.Source, c.key.Child(s.Source)))
	case s.Source != "file" && s.Source != "command" && (hasFile || hasCommand):
		c.fail("source", apperr.SetHint(fmt.Errorf("%q cannot be combined with a file or a command", s.Source), changeSourceHint, c.key))
	case hasFile && hasCommand: // loads, but Read uses the file whatever the source says
		c.report(c.key, apperr.SetHint(errors.New("has both file and command"), changeSourceHint, c.key)).deferred = true
	}
}

const changeSourceHint = "to change the source, first run ace config unset %s"

// Given reports whether a file, shell command, descriptor or keyring entry is named.
func (s PassphraseSource) Given() bool {
	return s.File != "" || s.Shell != "" || s.FD != nil || s.Entry != ""
}

// KeyringTimeout returns the limit for a call to the keyring.
func (s PassphraseSource) KeyringTimeout() time.Duration {
	if s.Source == SourceKeyring && s.Timeout.Duration > 0 {
		return s.Timeout.Duration
	}
	return keyring.DefaultTimeout()
}

// Read returns the first line of the source, or nil if there is no source. A byte
// order mark stays in place, because existing keys may be encrypted with it.
func (s PassphraseSource) Read(ctx context.Context, o Process) ([]byte, error) {
	var text []byte
	var err error
	switch {
	case s.Entry != "":
		return s.readKeyring(ctx)
	case s.FD != nil:
		text, err = ReadDescriptor(ctx, *s.FD, o)
	case s.Shell != "":
		text, err = runForPassphrase(ctx, o, []string{"sh", "-c", s.Shell}, passphraseTimeout)
	case s.File != "":
		text, err = readPassphraseFile(ctx, s.File, o)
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
		return nil, s.fails(apperr.SetHint(fault.Wrapf(fault.IdentityUnavailable, err, "passphrase"), sourceHint))
	}
	if len(text) > passphraseLimit {
		return nil, fault.New(fault.IdentityUnavailable, "the passphrase source returned more than %d bytes", passphraseLimit)
	}
	line := userinput.FirstLine(text)
	if len(line) == 0 {
		return nil, s.fails(apperr.SetHint(fault.New(fault.IdentityUnavailable, "the first line of the passphrase source is empty"), sourceHint))
	}
	return line, nil
}

func (s PassphraseSource) readKeyring(ctx context.Context) ([]byte, error) {
	pass, err := s.Entry.Read(ctx, s.KeyringTimeout())
	switch {
	case err == nil:
		return pass, nil
	case errors.Is(err, keyring.ErrNoEntry):
		return nil, apperr.SetHint(fault.Wrapf(fault.IdentityUnavailable, err, "passphrase"),
			"use the account and keyring that stored it, or pass it with --passphrase-file; if it is lost, run ace identity recover --next-root FILE")
	}
	return nil, SourceError{apperr.SetHint(fault.Wrapf(fault.IdentityUnavailable, err, "passphrase"),
		"%s and try again, or pass the passphrase with --passphrase-file", keyring.UnlockHint())}
}

// SourceError is a failure that a retry may fix, such as a passphrase command
// that needs a service which has not started yet.
type SourceError struct{ error }

// Unwrap returns the cause.
func (e SourceError) Unwrap() error { return e.error }

// fails returns err as a SourceError, unless the source can be read only once.
func (s PassphraseSource) fails(err error) error {
	if s.FD != nil {
		return err
	}
	return SourceError{err}
}

// sourceHint helps with a source that gives no passphrase.
const sourceHint = "the passphrase must be the first line of the file, descriptor or command output"

// readPassphraseFile reads a file or FIFO that other users must not have access to.
func readPassphraseFile(ctx context.Context, typed string, o Process) ([]byte, error) {
	path, err := userinput.Path(typed, o.Env("HOME"))
	switch {
	case err != nil:
		return nil, err
	case o.IsCredential(path):
		return userinput.ReadFile(ctx, path, passphraseLimit)
	}
	return userinput.Interruptible(ctx, func() ([]byte, error) { return ownerfile.Read(path, passphraseLimit) })
}

// ReadDescriptor reads one line from a file descriptor and closes it, unless it
// is standard input.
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
	line, err := userinput.Interruptible(ctx, func() (string, error) { return ReadLine(in) })
	return []byte(line), err
}

func runForPassphrase(ctx context.Context, o Process, argv []string, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	program, err := userinput.Path(argv[0], o.Env("HOME"))
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, program, argv[1:]...)
	cmd.Dir, cmd.Stderr = o.Dir, o.Err
	cmd.WaitDelay = time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	text, readErr := io.ReadAll(io.LimitReader(out, passphraseLimit+1))
	out.Close() // otherwise a command that keeps writing would never exit
	err = cmd.Wait()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("did not finish within %s", timeout)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", argv[0], err)
	}
	return text, readErr
}

// UsesStdin reports whether the passphrase is read from standard input.
func (s PassphraseSource) UsesStdin() bool { return s.FD != nil && *s.FD == 0 }
