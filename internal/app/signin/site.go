package signin

import (
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/ownerfile"
)

// The starts of the paths that other packages than the server put into links.
const (
	LinkPath    = "/sign-in/" // followed by the secret of a link
	SessionPath = "/s/"       // followed by the secret of [Credentials.Prefix]
	HeldPath    = "/held/"    // followed by the ID of a held message
)

const (
	serverLockName = "web-server.lock"
	// probeGrace is how long a starting server waits for [File.Running] to release the lock.
	probeGrace = time.Second
)

// Site is where a browser reaches the server.
type Site struct {
	Origin string `json:"origin"` // such as https://ace.example or http://127.0.0.1:8766
	Public bool   `json:"public"` // Origin is the public URL
}

// Reserve makes the caller the identity's one server, at site, until it calls release.
// Code: lock_busy.
func (f File) Reserve(site Site, now int64) (release func() error, err error) {
	lock, err := f.lock(serverLockName, probeGrace, now)
	if err != nil {
		return nil, err
	}
	err = f.change(now, func(d *document) error {
		d.Site = site
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	return lock.Release, nil
}

// Running returns the site of the running server, if there is one. A link to any other
// address could reach a program that has taken the port.
func (f File) Running(now int64) (site Site, ok bool, err error) {
	d, err := f.read(now)
	if err != nil || d.Site.Origin == "" {
		return Site{}, false, err
	}
	lock, err := ownerfile.Acquire(filepath.Join(f.dir, serverLockName), "ace web link", now)
	switch {
	case errors.Is(err, fault.LockBusy):
		return d.Site, true, nil
	case err != nil:
		return Site{}, false, err
	}
	return Site{}, false, lock.Release()
}

// SetLocked closes or opens the page. The state outlasts the server, which may restart with a
// passphrase source. It does nothing if no server has ever run, because nobody has a session then.
func (f File) SetLocked(locked bool, now int64) error {
	if d, err := f.read(now); err != nil || d.Site.Origin == "" || d.Locked == locked {
		return err
	}
	return f.change(now, func(d *document) error {
		d.Locked = locked
		return nil
	})
}

// IsLocked reports whether [File.SetLocked] has closed the page.
func (f File) IsLocked() bool {
	d, _ := f.read(0) // nobody has a session if the file is unreadable
	return d.Locked
}

// SecretOf returns the secret of a pasted link. A mail program may have wrapped the link, and a
// messenger may have put other text around it.
func SecretOf(pasted string) string {
	text := strings.ToLower(strings.Join(strings.Fields(pasted), ""))
	if _, rest, ok := strings.Cut(text, LinkPath); ok {
		text = rest
	}
	return text[:min(len(text), 2*linkBytes)]
}

// NoticeURL returns the page of a held message, or the Waiting page if messageID is "". It
// returns "" unless a server with a public URL runs. The URL contains no secret.
func (f File) NoticeURL(messageID string, now int64) string {
	switch site, _, _ := f.Running(now); { // a notice is useful without its link
	case !site.Public:
		return ""
	case messageID == "":
		return site.Origin + "/"
	default:
		return site.Origin + HeldPath + messageID
	}
}
