package news

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/config"
	"github.com/ace-toolkit/ace/internal/app/signin"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/base/backoff"
	"github.com/ace-toolkit/ace/internal/feature/notify"
	"github.com/ace-toolkit/ace/internal/sys/desktop"
	"github.com/ace-toolkit/ace/internal/text/termtext"
)

const (
	// announceInterval is the minimum time between two rounds, and the time before the first.
	// A short command therefore has only its last round, and does not watch the store.
	announceInterval = time.Second
	// announceTimeout limits one attempt, and thus the delay of a command.
	announceTimeout = 3 * time.Second
	// announceRetrySeconds is how long no process tries a desktop that has failed.
	announceRetrySeconds = 30
	// maxOwnerLines is how many lines of features one announcement has.
	maxOwnerLines = 5
)

// announcer tells the owner of held messages, and of the lines of [notify.Owner].
type announcer struct {
	app      *app.App
	identity string // the local name
	path     string // of the store
	signIns  signin.File
	config   func() *config.Config
	cursor   func(Audience) *Cursor
	warn     sync.Once // a session reports one failed post
}

// AnnounceToOwner announces on the desktop and through notify.url until stop is called, and
// once more in stop. Every process does this, so no listener is needed. Each of the two ways
// has a cursor and a lock, so one process uses it for each event.
func AnnounceToOwner(s *app.Session) (stop func()) {
	id := s.Identity()
	a := &announcer{app: s.App(), identity: id.Name, path: id.StorePath(), signIns: id.SignIns(), config: s.App().Config, cursor: NewReader(s).Cursor}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { a.run(ctx, s) })
	return func() {
		cancel()
		running.Wait()
		_ = a.noteKeyExpiry(context.Background(), s) // the next command repeats it
		a.round()
	}
}

// TellOwner announces a line like [notify.Owner], at once and without keys or a session.
// Call it after the action that the line reports. before is the result of [app.App.Config]
// from before that action: if notify.url has changed since, the line goes to the earlier
// address only. Later commands retry a failed post for a day. A failure is only a warning.
func TellOwner(p *app.App, id *app.Identity, before *config.Config, line string) {
	a := &announcer{app: p, identity: id.Name, path: id.StorePath(), signIns: id.SignIns(), config: func() *config.Config { return before }}
	db := store.Keyless(a.path)
	a.cursor = func(to Audience) *Cursor {
		return &Cursor{rule: to.rule(), name: string(to), app: p, path: a.path, now: p.Now, use: func(f func(database) error) error { return f(db) }}
	}
	e := store.News{At: p.Now(), Kind: notify.Kind, Code: line}
	saved, _ := p.ParseConfig() // an invalid file sets no address
	address := before.Notify.URL.Reveal()
	if address != "" && address != saved.Notify.URL.Reveal() {
		e.Kind = notify.DesktopKind
	}
	stored := false // stays so if the store has not been migrated yet
	err := db.Update(context.Background(), func(tx *store.Tx) error {
		stored = true
		return tx.AddNews(e)
	})
	if address != "" && (e.Kind == notify.DesktopKind || !stored || err != nil) {
		err = errors.Join(err, a.keepForFormer(address, ownerLine(id.Name, []store.News{e})))
	}
	if err != nil {
		p.Warn("cannot store a notice for the owner: %v", err)
	}
	a.round()
}

func (a *announcer) run(ctx context.Context, s *app.Session) {
	var changes <-chan struct{} // nil while there is no way to announce
	var checked int64           // when the agents' mail and the signing key were last checked
	for backoff.Sleep(ctx, announceInterval) == nil {
		reloaded := s.NextReload()
		if _, hasDesktop := a.desktop(); changes == nil && (hasDesktop || a.config().Notify.URL != "") {
			changes = s.Changes(ctx)
		}
		if now := s.Now(); changes != nil && (now < checked || now-checked >= announceRetrySeconds) {
			checked = now
			_ = s.Agents().ReportStuck(ctx) // the next check repeats both
			_ = a.noteKeyExpiry(ctx, s)
		}
		a.round()
		select {
		case <-changes:
		case <-reloaded:
		case <-time.After(announceRetrySeconds * time.Second): // for a retry, or an expiry that nothing records
		case <-ctx.Done():
		}
	}
	for open := changes != nil; open; { // the watch must end before the store closes
		_, open = <-changes
	}
}

// desktop returns the function that shows a line, if this process has a desktop and may use it.
func (a *announcer) desktop() (show func(context.Context, string) error, ok bool) {
	bus, ok := desktop.Find(a.app.Options.Process.Env)
	if wanted := a.config().Notify.Desktop; !ok || wanted != nil && !*wanted {
		return nil, false
	}
	return bus.Notify, true
}

// round uses the desktop and notify.url concurrently. It is never cancelled, because the
// outcome of a post that is cut off is unknown.
func (a *announcer) round() {
	var running sync.WaitGroup
	if show, ok := a.desktop(); ok {
		running.Go(func() { a.showOnDesktop(show) })
	}
	a.postToFormer()
	if address := a.config().Notify.URL.Reveal(); address != "" {
		a.postNews(address)
	}
	running.Wait()
}

func (a *announcer) showOnDesktop(show func(context.Context, string) error) {
	ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
	defer cancel()
	c := a.cursor(OwnerDesktop)
	failed := failureMark(c.path + c.lock + ".failed")
	if failed.isRecent(a.app.Now()) {
		return
	}
	_, _ = c.Show(ctx, func(n *Update) error { // a later round repeats the notice
		if failed.isRecent(a.app.Now()) { // the process that had the lock has just failed
			return errPostponed
		}
		err := show(ctx, ownerLine(a.identity, n.withPostIDs(n.News)))
		if err != nil {
			return errors.Join(err, failed.set(a.app.Now()))
		}
		return nil
	})
}

// failureMark is the path of an empty file whose time is that of the desktop's last failure. It
// keeps an unresponsive desktop from delaying every command of a script.
type failureMark string

func (m failureMark) isRecent(now int64) bool {
	info, err := os.Stat(string(m))
	return err == nil && info.ModTime().Unix() <= now && now < info.ModTime().Unix()+announceRetrySeconds
}

func (m failureMark) set(now int64) error {
	return errors.Join(os.WriteFile(string(m), nil, 0o600), os.Chtimes(string(m), time.Time{}, time.Unix(now, 0)))
}

// ownerLine describes news in one line. It names no peer, because pairing derives a petname
// from what the peer calls itself.
func ownerLine(identity string, news []store.News) string {
	var held, expired, lines, sentences []string
	for _, n := range news {
		switch {
		case n.Kind == store.NewsHeld:
			held = append(held, shortID(n.MessageID))
		case n.Kind == store.NewsDenied:
			expired = append(expired, shortID(n.MessageID))
		case len(lines) <= maxOwnerLines && !slices.Contains(lines, n.Code):
			lines = append(lines, n.Code)
		}
	}
	add := func(ids []string, one, many string) {
		if len(ids) == 1 {
			sentences = append(sentences, fmt.Sprintf(one, ids[0]))
		} else if len(ids) > 1 {
			sentences = append(sentences, fmt.Sprintf(many, len(ids)))
		}
	}
	add(held, "Message %s waits for your approval.", "%d messages wait for your approval.")
	add(expired, "The approval of message %s is overdue.", "The approval of %d messages is overdue.")
	if len(sentences) > 0 {
		sentences = append(sentences, "See ace status.")
	}
	for i, line := range lines {
		if i == maxOwnerLines {
			line = "There is more news."
		}
		sentences = append(sentences, fmt.Sprintf("%.150s", line)) // ntfy accepts 4096 bytes
	}
	if identity != view.UnnamedIdentity {
		sentences = slices.Insert(sentences, 0, identity+":")
	}
	return termtext.Line(strings.Join(sentences, " "))
}
