// Package token stores the bearer tokens with which programs call ace mcp --http and
// ace api serve. The file has only the hash of each secret.
package token

import (
	"context"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/suite"
)

// Scope is a group of actions that a token allows.
type Scope string

// The scopes have the names that the official MCP server uses.
const (
	Read      Scope = "ace:read"
	Send      Scope = "ace:send"
	Connect   Scope = "ace:connect"
	Admission Scope = "ace:admission"
)

// Scopes returns every scope.
func Scopes() []Scope { return []Scope{Read, Send, Connect, Admission} }

// Short returns the name of the scope without its prefix.
func (s Scope) Short() string { return strings.TrimPrefix(string(s), "ace:") }

const (
	fileName    = "tokens.json"
	lockName    = "tokens.lock"
	version     = 1
	maxTokens   = 256
	maxFileSize = 1 << 20
	lockTimeout = 10 * time.Second

	// MaxName is the length of the longest token name.
	MaxName = 32
	// secretPrefix lets secret scanners and people recognise a token.
	secretPrefix = "ace_mcp_"
)

// ErrRefused is the error for a secret that is unknown, revoked or expired.
var ErrRefused = errors.New("the token is unknown, revoked or expired")

// Token is the stored record of a token. Times are in Unix seconds.
type Token struct {
	Name      string  `json:"name"`
	SHA256    string  `json:"sha256"` // of the secret, in hexadecimal; see only.go for a confined token
	Scopes    []Scope `json:"scopes"`
	CreatedAt int64   `json:"created_at"`
	ExpiresAt int64   `json:"expires_at"`
	Agent     string  `json:"agent,omitempty"` // the name as which its calls act
	// Only is the ACE ID of the peer, or the address of the room, to whose conversation the
	// token is confined. It is "" for a token that is not confined.
	Only string `json:"-"`
	// Names are those that the conversation had when the token was created or used, oldest first.
	Names []string `json:"names,omitempty"`
}

// Expired reports whether the token has expired at now.
func (t Token) Expired(now int64) bool { return now >= t.ExpiresAt }

type document struct {
	Version int     `json:"version"`
	Tokens  []Token `json:"tokens"`
}

// File is the token file of one identity. Every method reads the file again, so a
// change by another process applies at once.
type File struct{ dir string }

// In returns the token file in an identity's folder.
func In(dir string) File { return File{dir} }

// List returns the tokens, oldest first. Code: storage_failed.
func (f File) List() ([]Token, error) {
	path := filepath.Join(f.dir, fileName)
	text, err := ownerfile.Read(path, maxFileSize)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var d document
	if err := json.Unmarshal(text, &d); err != nil {
		return nil, fault.New(fault.StorageFailed, "%s is damaged (%v); remove it and create the tokens again", path, err)
	}
	if d.Version != version {
		return nil, fault.New(fault.StorageFailed, "%s has version %d, but this ace reads version %d; update ace", path, d.Version, version)
	}
	for i, t := range d.Tokens {
		_, d.Tokens[i].Only, _ = t.fields()
	}
	return d.Tokens, nil
}

// Verify returns the token of a secret. Codes: not_permitted with [ErrRefused],
// storage_failed.
func (f File) Verify(secret string, now int64) (Token, error) {
	tokens, err := f.List()
	if err != nil {
		return Token{}, err
	}
	hash := []byte(suite.Hex256([]byte(secret)))
	for _, t := range tokens {
		if stored, _, _ := t.fields(); subtle.ConstantTimeCompare(hash, []byte(stored)) == 1 && !t.Expired(now) {
			return t, nil
		}
	}
	return Token{}, fault.Wrap(fault.NotPermitted, ErrRefused)
}

// Create stores t with the hash of a new secret, and returns the secret. It
// replaces an expired token of the same name. Codes: invalid_argument, lock_busy,
// storage_failed.
func (f File) Create(t Token) (secret string, err error) {
	if t.Name == "" || len(t.Name) > MaxName || t.Name[0] == '-' || strings.Trim(t.Name, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
		return "", fault.New(fault.InvalidArgument, "a token name has 1 to %d lower-case letters, digits, hyphens or underscores, not %.80q", MaxName, t.Name)
	}
	secret = secretPrefix + hex.EncodeToString(suite.RandomBytes(32))
	t.SHA256 = storedHash(secret, t.Only)
	err = f.change(t.CreatedAt, func(tokens []Token) ([]Token, error) {
		tokens = slices.DeleteFunc(tokens, func(old Token) bool { return old.Name == t.Name && old.Expired(t.CreatedAt) })
		switch {
		case slices.ContainsFunc(tokens, func(old Token) bool { return old.Name == t.Name }):
			return nil, fault.New(fault.InvalidArgument, "the token %q already exists", t.Name)
		case len(tokens) >= maxTokens:
			return nil, fault.New(fault.InvalidArgument, "an identity can have at most %d tokens", maxTokens)
		}
		return append(tokens, t), nil
	})
	if err != nil {
		return "", err
	}
	return secret, nil
}

// Revoke removes a token and returns it. Codes: invalid_argument, lock_busy,
// storage_failed.
func (f File) Revoke(name string, now int64) (revoked Token, err error) {
	err = f.change(now, func(tokens []Token) ([]Token, error) {
		i := slices.IndexFunc(tokens, func(t Token) bool { return t.Name == name })
		if i < 0 { // the text is not repeated, because it may be a secret
			return nil, fault.New(fault.InvalidArgument, "no token has that name")
		}
		revoked = tokens[i]
		return slices.Delete(tokens, i, i+1), nil
	})
	return revoked, err
}

// change rewrites the file under a lock, so that a concurrent Create cannot bring
// a revoked token back.
func (f File) change(now int64, edit func([]Token) ([]Token, error)) error {
	lock, err := f.lock(now)
	if err != nil {
		return err
	}
	defer lock.Release()
	tokens, err := f.List()
	if err != nil {
		return err
	}
	if tokens, err = edit(tokens); err != nil {
		return err
	}
	text, err := json.MarshalIndent(document{version, tokens}, "", "  ")
	if err != nil {
		return err
	}
	return ownerfile.Write(filepath.Join(f.dir, fileName), append(text, '\n'))
}

func (f File) lock(now int64) (*ownerfile.Lock, error) {
	return ownerfile.Wait(context.Background(), lockTimeout, func() (*ownerfile.Lock, error) {
		return ownerfile.Acquire(filepath.Join(f.dir, lockName), "ace token", now)
	})
}
