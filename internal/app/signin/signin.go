// Package signin stores the sign-in links and the browser sessions of ace web, and the
// address of the running server. The file has only the hash of each secret.
package signin

import (
	"context"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/suite"
)

// Lifetimes in seconds.
const (
	LinkSeconds    = 600
	SessionSeconds = 30 * 86400
)

const (
	fileName    = "web.json"
	lockName    = "web.lock"
	version     = 1
	linkBytes   = 16
	maxFileSize = 1 << 20
	lockTimeout = 10 * time.Second
	// maxRecords limits the links, and the sessions. A new one replaces the oldest.
	maxRecords = 64
)

// Errors for a secret that is not accepted. Their code is not_permitted.
var (
	ErrLink    = errors.New("the sign-in link is unknown, used or expired")
	ErrSession = errors.New("the session is unknown, revoked or expired")
)

// Record is a stored link or session. Times are in Unix seconds.
type Record struct {
	ID        string `json:"id,omitempty"` // names a session; it is no secret
	Browser   string `json:"browser,omitempty"`
	Origin    string `json:"origin"` // of the site at which it is valid
	SHA256    string `json:"sha256"`
	CreatedAt int64  `json:"created_at"`
	ExpiresAt int64  `json:"expires_at"`
}

// Credentials are the secrets that a browser presents with each request.
type Credentials struct {
	Cookie string
	// Prefix is the secret start of every path on loopback, and "" at a public site. A browser
	// sends a cookie to every port of a host, so only the path keeps it from other servers.
	Prefix string
}

func (c Credentials) hash() string { return hash(c.Prefix + " " + c.Cookie) }

type document struct {
	Version  int      `json:"version"`
	Site     Site     `json:"site"`             // of the server that started last
	Locked   bool     `json:"locked,omitempty"` // by ace lock, until ace unlock
	Links    []Record `json:"links"`
	Sessions []Record `json:"sessions"`
}

// File is the sign-in file of one identity. Every method reads the file again, so a change by
// another process applies at once.
type File struct{ dir string }

// In returns the sign-in file in an identity's folder.
func In(dir string) File { return File{dir} }

// CreateLink returns the URL of a new sign-in link for a site, and when it expires.
func (f File) CreateLink(site Site, now int64) (link string, expiresAt int64, err error) {
	secret := randomHex(linkBytes)
	r := Record{Origin: site.Origin, SHA256: hash(secret), CreatedAt: now, ExpiresAt: now + LinkSeconds}
	err = f.change(now, func(d *document) error {
		d.Links = appendBounded(d.Links, r)
		return nil
	})
	return site.Origin + LinkPath + secret, r.ExpiresAt, err
}

// CheckLink fails with [ErrLink] unless [File.SignIn] would accept the secret of a link.
func (f File) CheckLink(site Site, secret string, now int64) error {
	d, err := f.read(now)
	if err == nil && find(d.Links, site, hash(secret)) < 0 {
		return fault.Wrap(fault.NotPermitted, ErrLink)
	}
	return err
}

// SignIn uses up a link and starts a session. browser describes it in the list of sessions.
func (f File) SignIn(site Site, secret, browser string, now int64) (c Credentials, err error) {
	if err := f.CheckLink(site, secret, now); err != nil { // a stranger must not occupy the lock
		return c, err
	}
	if c.Cookie = randomHex(32); !site.Public {
		c.Prefix = SessionPath + randomHex(16)
	}
	err = f.change(now, func(d *document) error {
		i := find(d.Links, site, hash(secret))
		if i < 0 {
			return fault.Wrap(fault.NotPermitted, ErrLink)
		}
		d.Links = slices.Delete(d.Links, i, i+1)
		d.Sessions = appendBounded(d.Sessions, Record{
			ID: randomHex(4), Browser: browser, Origin: site.Origin, SHA256: c.hash(), CreatedAt: now, ExpiresAt: now + SessionSeconds,
		})
		return nil
	})
	if err != nil {
		return Credentials{}, err
	}
	return c, nil
}

// Verify returns the session of the first candidate that has one, or fails with [ErrSession].
func (f File) Verify(site Site, candidates []Credentials, now int64) (Record, error) {
	d, err := f.read(now)
	if err != nil {
		return Record{}, err
	}
	for _, c := range candidates {
		if i := find(d.Sessions, site, c.hash()); i >= 0 {
			return d.Sessions[i], nil
		}
	}
	return Record{}, fault.Wrap(fault.NotPermitted, ErrSession)
}

// Sessions returns the sessions that have not expired, oldest first.
func (f File) Sessions(now int64) ([]Record, error) {
	d, err := f.read(now)
	return d.Sessions, err
}

// Revoke ends a session. Code: invalid_argument for an unknown ID.
func (f File) Revoke(id string, now int64) error {
	return f.change(now, func(d *document) error {
		i := slices.IndexFunc(d.Sessions, func(r Record) bool { return r.ID == id })
		if i < 0 {
			return fault.New(fault.InvalidArgument, "no session has that ID")
		}
		d.Sessions = slices.Delete(d.Sessions, i, i+1)
		return nil
	})
}

// RevokeAll ends every session and every unused link, and returns the sessions.
func (f File) RevokeAll(now int64) (ended []Record, err error) {
	err = f.change(now, func(d *document) error {
		ended, d.Sessions, d.Links = d.Sessions, nil, nil
		return nil
	})
	return ended, err
}

func randomHex(bytes int) string { return hex.EncodeToString(suite.RandomBytes(bytes)) }

func hash(secret string) string { return suite.Hex256([]byte(secret)) }

func find(list []Record, site Site, hash string) int {
	return slices.IndexFunc(list, func(r Record) bool {
		return subtle.ConstantTimeCompare([]byte(hash), []byte(r.SHA256)) == 1 && r.Origin == site.Origin
	})
}

func appendBounded(list []Record, r Record) []Record {
	return append(list[max(0, len(list)-maxRecords+1):], r)
}

// read returns the content of the file, without what has expired at now.
func (f File) read(now int64) (d document, err error) {
	path := filepath.Join(f.dir, fileName)
	text, err := ownerfile.Read(path, maxFileSize)
	if errors.Is(err, fs.ErrNotExist) {
		return document{Version: version}, nil
	}
	if err != nil {
		return d, err
	}
	if err := json.Unmarshal(text, &d); err != nil {
		return document{}, fault.New(fault.StorageFailed, "%s is damaged (%v); remove it, restart ace web and sign in again", path, err)
	}
	if d.Version != version {
		return document{}, fault.New(fault.StorageFailed, "%s has version %d, but this ace reads version %d; update ace", path, d.Version, version)
	}
	expired := func(r Record) bool { return now >= r.ExpiresAt }
	d.Links, d.Sessions = slices.DeleteFunc(d.Links, expired), slices.DeleteFunc(d.Sessions, expired)
	return d, nil
}

// change rewrites the file under a lock, so that a link works once and a revoked session
// cannot come back.
func (f File) change(now int64, edit func(*document) error) error {
	lock, err := f.lock(lockName, lockTimeout, now)
	if err != nil {
		return err
	}
	defer lock.Release()
	d, err := f.read(now)
	if err != nil {
		return err
	}
	if err := edit(&d); err != nil {
		return err
	}
	text, err := json.MarshalIndent(d, "", "  ")
	if err != nil {
		return err
	}
	return ownerfile.Write(filepath.Join(f.dir, fileName), append(text, '\n'))
}

func (f File) lock(name string, timeout time.Duration, now int64) (*ownerfile.Lock, error) {
	return ownerfile.Wait(context.Background(), timeout, func() (*ownerfile.Lock, error) {
		return ownerfile.Acquire(filepath.Join(f.dir, name), "ace web", now)
	})
}
