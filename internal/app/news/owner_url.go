package news

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ace-toolkit/ace/core/ownerfile"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/feature/notify"
	"github.com/ace-toolkit/ace/internal/sys/lockname"
)

const (
	// burstSeconds is how long after a post more news on its subjects waits, to be merged.
	burstSeconds = 60
	// maxFormer limits the lines that wait for former addresses.
	maxFormer = 8
	// recoveredLine is posted after a failure if the failed notice is out of date. Its
	// success ends the warning of ace status.
	recoveredLine = "An earlier notice could not be posted. This address works again."
)

// errPostponed keeps the cursor where it is, so that a later round repeats the notice.
var errPostponed = errors.New("the notice is postponed")

// post makes one attempt. link may be "".
func (a *announcer) post(address, line, link string) notify.Failure {
	ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
	defer cancel()
	var f notify.Failure
	if network, err := a.config().Network.Resolve(ctx, a.app.Options.Process.Env("HOME")); err != nil {
		f.Reason = err.Error()
	} else {
		f = notify.Poster{URL: address, Link: link, Proxy: network.Proxy, RootCAs: network.RootCAs}.Post(ctx, line, a.app.Now())
	}
	if f.NeedsRetry() {
		a.warn.Do(func() { a.app.Warn("cannot post to notify.url: %s; ace will try again later", f.Reason) })
	}
	return f
}

// postNews posts the news that address has not had.
func (a *announcer) postNews(address string) {
	last := notify.ReadState(a.path).Of(address)
	if last.MustWait(a.app.Now()) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
	defer cancel()
	c := a.cursor(OwnerURL)
	shown, err := c.Show(ctx, func(n *Update) error { return a.postNotice(ctx, address, n) })
	if shown || err != nil || !last.NeedsRetry() {
		return
	}
	_ = a.changeState(lockTimeout, func(state *notify.State) { // a later round tries again
		if last := state.Of(address); last.NeedsRetry() && !last.MustWait(a.app.Now()) {
			state.Current.Outcome = last.Next(a.post(address, a.identity+": "+recoveredLine, ""), a.app.Now())
		}
	})
}

// postNotice posts one line for a notice, and stores the outcome. The caller holds the lock.
func (a *announcer) postNotice(ctx context.Context, address string, n *Update) error {
	state, now := notify.ReadState(a.path), a.app.Now()
	last := state.Of(address)
	if last.MustWait(now) { // the process that had the lock has just failed
		return errPostponed
	}
	next := notify.Current{Address: last.Address, Held: last.Held}
	if last.At <= now && now < last.At+burstSeconds {
		next.Topics = slices.Clone(last.Topics)
	}
	var news []store.News
	merges := true
	for _, e := range n.News {
		event, topic := eventDigest(e), topicDigest(e)
		if next.Events = append(next.Events, event); slices.Contains(last.Events, event) {
			continue
		}
		news = append(news, e)
		if !slices.Contains(next.Topics, topic) {
			next.Topics, merges = append(next.Topics, topic), false
		}
		if e.Kind == store.NewsHeld {
			next.Held = e.MessageID
		}
	}
	if len(news) == 0 {
		return nil
	}
	// No process may run when the burst ends. A hold therefore waits only while the owner
	// still has to decide the announced one, which shows the others too.
	if merges && (next.Held == last.Held || n.cursor.isHeld(ctx, last.Held)) {
		return errPostponed
	}
	var err error
	if next.Outcome = last.Next(a.post(address, ownerLine(a.identity, n.withPostIDs(news)), a.linkTo(news)), a.app.Now()); next.NeedsRetry() {
		next.Events, err = last.Events, errPostponed
	}
	if next.Reason != "" { // later news cannot count on this post
		next.Topics, next.Held = nil, ""
	}
	state.Current = next
	if failed := state.Write(a.path); failed != nil {
		a.warn.Do(func() { a.app.Warn("cannot store the outcome of the post to notify.url: %v", failed) })
	}
	return err
}

// linkTo returns the page of ace web on which the owner decides the holds among news, or "".
func (a *announcer) linkTo(news []store.News) string {
	holds := slices.DeleteFunc(slices.Clone(news), func(e store.News) bool { return e.Kind != store.NewsHeld && e.Kind != store.NewsDenied })
	switch len(holds) {
	case 0:
		return ""
	case 1:
		return a.signIns.NoticeURL(holds[0].MessageID, a.app.Now())
	}
	return a.signIns.NoticeURL("", a.app.Now())
}

// eventDigest identifies an event. An expiry has the same digest before and after it is recorded.
func eventDigest(e store.News) string {
	if e.Kind == store.NewsDenied {
		return notify.Digest(expiryKey(e))
	}
	return notify.Digest(fmt.Sprint(e.Seq, e.At))
}

// topicDigest is the same for all holds, for all expiries, and for equal lines.
func topicDigest(e store.News) string {
	if e.Kind == notify.Kind {
		return notify.Digest(e.Code)
	}
	return notify.Digest(string(e.Kind))
}

// isHeld reports whether a message is known to await approval.
func (c *Cursor) isHeld(ctx context.Context, messageID string) (held bool) {
	err := c.use(func(db database) error {
		return db.View(ctx, func(tx *store.Tx) error {
			e, ok, err := tx.Outbox(messageID)
			held = ok && e.State == store.PendingApproval
			return err
		})
	})
	return held && err == nil
}

// keepForFormer stores a line that only address may receive.
func (a *announcer) keepForFormer(address, line string) error {
	return a.changeState(4*announceTimeout, func(state *notify.State) {
		f := notify.Former{URL: address, Line: line, Since: a.app.Now()}
		if last := state.Of(address); last.RetryAfter > 0 {
			f.Outcome = last.Outcome
		}
		pending := state.Pending(f.Since)
		state.Former = append(pending[:min(len(pending), maxFormer-1)], f)
	})
}

// postToFormer posts the newest line that is due at a former address, and deletes those
// that are out of date. One post in a round limits the delay of a command.
func (a *announcer) postToFormer() {
	now := a.app.Now()
	isDue := func(f notify.Former) bool { return !f.MustWait(now) }
	if state := notify.ReadState(a.path); len(state.Pending(now)) == len(state.Former) && !slices.ContainsFunc(state.Former, isDue) {
		return
	}
	_ = a.changeState(lockTimeout, func(state *notify.State) { // a later round tries again
		now = a.app.Now()
		state.Former = state.Pending(now)
		for i, f := range slices.Backward(state.Former) {
			if !isDue(f) {
				continue
			}
			if state.Former[i].Outcome = f.Next(a.post(f.URL, f.Line, ""), a.app.Now()); !state.Former[i].NeedsRetry() {
				state.Former = slices.Delete(state.Former, i, i+1)
			}
			return
		}
	})
}

// changeState changes the stored state under the lock, for which it waits up to timeout.
func (a *announcer) changeState(timeout time.Duration, change func(*notify.State)) error {
	lock, err := ownerfile.Wait(context.Background(), timeout, func() (*ownerfile.Lock, error) {
		return ownerfile.Acquire(a.path+lockname.NotifyURL, a.app.Options.Command, a.app.Now())
	})
	if err != nil {
		return err
	}
	defer lock.Release()
	state := notify.ReadState(a.path)
	change(&state)
	return state.Write(a.path)
}
