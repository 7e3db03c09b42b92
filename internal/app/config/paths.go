package config

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/text/tomlfile"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

// Paths prepares the paths in a value that is about to be saved.
type Paths struct {
	Process Process
	// Opens checks the passphrase from a file or a command. identity is "" for the setting
	// that applies to all identities.
	Opens func(identity string, passphrase []byte) error
}

// Resolve returns value with its paths in a form that works from any folder. It returns a
// usage error for a file or program that a command would refuse. Values of the wrong type
// are left for [Set] to refuse.
func (p Paths) Resolve(ctx context.Context, key tomlfile.Key, value any) (_ any, err error) {
	if table, ok := value.(map[string]any); ok {
		for name, v := range table {
			if table[name], err = p.Resolve(ctx, key.Child(name), v); err != nil {
				return nil, err
			}
		}
		return table, nil
	}
	identity, setting := "", key
	if len(key) > 2 && key[0] == "identities" {
		identity, setting = key[1], key[2:]
	}
	typed, _ := value.(string)
	var hint string
	switch name := setting.String(); {
	case name == "passphrase.command":
		hint = "the command must print the passphrase in any folder; give each word as a separate value, and start a relative path with ./"
		value, err = p.command(ctx, identity, value)
	case name == "passphrase.file" && typed != "":
		hint = "name a file that only you can read (chmod 600), with the passphrase in its first line"
		if value, err = anchor(typed); err == nil {
			err = p.checkPassphraseFile(ctx, identity, value.(string))
		}
	case name == "network.ca_file" && typed != "":
		hint = "name a file with PEM or DER certificates"
		if value, err = anchor(typed); err == nil {
			_, err = readCAs(ctx, value.(string), p.Process.Env("HOME"))
		}
	}
	if err != nil {
		return nil, apperr.SetHint(apperr.Usagef("%s: %v", key, err), "nothing was changed; %s", hint)
	}
	return value, nil
}

// anchor makes a relative path absolute. A path that starts with "~/" stays as it is.
func anchor(typed string) (string, error) {
	expanded, err := userinput.Path(typed, "/")
	if err != nil || filepath.IsAbs(expanded) {
		return typed, err
	}
	dir, err := os.Getwd()
	if err == nil && slices.Contains(strings.Split(expanded, "/"), "..") {
		dir, err = filepath.EvalSymlinks(dir) // ".." is the parent of the real folder
	}
	return filepath.Join(dir, expanded), err
}

func (p Paths) checkPassphraseFile(ctx context.Context, identity, file string) error {
	path, err := userinput.Path(file, p.Process.Env("HOME"))
	if err != nil {
		return err
	}
	if info, err := os.Stat(path); err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0 {
		if info.Mode().Perm()&0o077 != 0 {
			return errors.New("other users can access " + path)
		}
		return nil // reading it would wait for a writer and use up the passphrase
	}
	return p.checkSource(ctx, identity, PassphraseSource{File: file})
}

// checkSource reads a source outside the current folder and checks its passphrase.
func (p Paths) checkSource(ctx context.Context, identity string, s PassphraseSource) error {
	p.Process.Dir = "/"
	pass, err := s.Read(ctx, p.Process)
	if err != nil {
		return err
	}
	defer clear(pass)
	return p.Opens(identity, pass)
}

// command anchors the program, unless it is looked up in PATH, and the arguments that start
// with "./" or "../". Other arguments need not be paths, even if a file has that name, so it
// runs the command to find out whether they depend on the current folder.
func (p Paths) command(ctx context.Context, identity string, value any) (_ any, err error) {
	argv, _ := value.([]string)
	list, _ := value.([]any)
	for _, v := range list {
		word, ok := v.(string)
		if !ok {
			return value, nil
		}
		argv = append(argv, word)
	}
	if len(argv) == 0 {
		return value, nil
	}
	for i, word := range argv {
		if i == 0 && strings.Contains(word, "/") || strings.HasPrefix(word, "./") || strings.HasPrefix(word, "../") {
			if argv[i], err = anchor(word); err != nil {
				return nil, err
			}
		}
		if list != nil {
			list[i] = argv[i]
		}
	}
	return value, p.checkSource(ctx, identity, PassphraseSource{Command: argv})
}
