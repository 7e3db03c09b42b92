package news

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/app"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
)

const (
	// catchUpTimeout limits the fetch before the first notice of a new cursor.
	catchUpTimeout = 10 * time.Second
	// noticeInterval is how often a watcher looks at the store's files.
	noticeInterval = 100 * time.Millisecond
	// maxNoticeIDs is how many of the agent's own messages a notice names.
	maxNoticeIDs = 5
)

// Summary counts the news for an agent. Clients present it with the user's authority, so
// it has nothing that a peer chose: no text, name, type, thread or ID of the peer's.
type Summary struct {
	Messages int `json:"messages"`          // received and still unhandled
	Requests int `json:"requests"`          // contact requests that await a decision
	Approved int `json:"approved"`          // held messages that the owner approved
	Denied   int `json:"denied"`            // held messages that the owner denied, or did not decide in time
	Overdue  int `json:"overdue,omitempty"` // those of Denied that the owner has not decided
	Failed   int `json:"failed"`            // outgoing messages that were rejected, expired or abandoned
	Contacts int `json:"contacts"`          // answers to this identity's requests, and contacts that ended
	// MessageIDs names the newest of the approved, denied and failed messages.
	MessageIDs []string `json:"message_ids"`

	// Confined says that the agent has one conversation, and no tool for contacts.
	Confined bool `json:"-"`
	// Problem, if not "", says why the agent gets no news. It replaces the counts.
	Problem string `json:"-"`

	postIDs map[string]string // for those of MessageIDs that are posts
}

// summarize counts the news of a notice.
func summarize(notice *Update) Summary {
	n, requesters := Summary{MessageIDs: []string{}, postIDs: map[string]string{}}, map[string]bool{}
	for _, e := range notice.News {
		count := &n.Failed
		switch {
		case e.Kind == store.NewsReceived:
			n.Messages++
			continue
		case e.Kind == store.NewsRequested:
			requesters[e.Peer] = true
			continue
		case isOfContact(e):
			n.Contacts++
			continue
		case e.Kind == store.NewsApproved:
			count = &n.Approved
		case e.Kind == store.NewsDenied:
			count = &n.Denied
			if isOverdueHold(e) {
				n.Overdue++
			}
		}
		*count++
		post := notice.posts[e.MessageID]
		if id := cmp.Or(post.MessageID, e.MessageID); id != "" && !slices.Contains(n.MessageIDs, id) {
			n.postIDs[id] = post.ID
			n.MessageIDs = append(n.MessageIDs[max(0, len(n.MessageIDs)+1-maxNoticeIDs):], id)
		}
	}
	n.Requests = len(requesters)
	return n
}

// String returns the notice as one line, or "" if there is no news.
func (n Summary) String() string {
	var sentences, outcomes []string
	add := func(to *[]string, count int, noun, rest string) {
		if count > 0 {
			*to = append(*to, view.Count(count, noun)+rest)
		}
	}
	add(&sentences, n.Messages, "new message", "; read with ace_inbox.")
	add(&sentences, n.Requests, "new contact request", "; list with the action requests of ace_network.")
	add(&outcomes, n.Approved, "held message", " approved")
	add(&outcomes, n.Denied-n.Overdue, "held message", " denied")
	add(&outcomes, n.Overdue, "held message", " overdue for approval")
	add(&outcomes, n.Failed, "outgoing message", " failed")
	if len(outcomes) > 0 {
		sentence := strings.Join(outcomes, ", ") + "."
		if len(n.MessageIDs) > 0 {
			sentence = fmt.Sprintf("%s (%s); see ace_outbox.", strings.Join(outcomes, ", "), strings.Join(n.MessageIDs, ", "))
		}
		sentences = append(sentences, sentence)
		for _, id := range n.MessageIDs { // the agent has the message ID, and people see the post's
			if post := n.postIDs[id]; post != "" {
				sentences = append(sentences, fmt.Sprintf("Message %s is post %s.", shortID(id), shortID(post)))
			}
		}
	}
	if n.Overdue > 0 {
		sentences = append(sentences, "Your owner can still approve an overdue message, unless its lifetime has ended.")
	}
	if n.Confined {
		add(&sentences, n.Contacts, "contact", " ended.")
	} else {
		add(&sentences, n.Contacts, "contact", " changed; see the action peers of ace_network.")
	}
	if n.Problem != "" {
		sentences = []string{n.Problem}
	}
	if len(sentences) == 0 {
		return ""
	}
	return "Automatic notice from your ACE mailbox: " + strings.Join(sentences, " ")
}

// Watcher announces an identity's news once for each cursor name. It needs no keys and
// does not receive: it follows what other processes store.
type Watcher struct{ *Cursor }

// NewWatcher returns a watcher for a cursor name as the user typed it.
func NewWatcher(a *app.App, id *app.Identity, cursor string) (*Watcher, error) {
	if ok, _ := regexp.MatchString(`^[\pL\pN_][\pL\pN._-]{0,63}$`, cursor); !ok {
		return nil, apperr.Usagef("--cursor must be 1 to 64 letters, digits, dots, hyphens or underscores, not %.80q", cursor)
	}
	use := func(f func(database) error) error { return f(store.Keyless(id.StorePath())) }
	c := &Cursor{rule: Waiter.rule(), name: store.NormalName(cursor), app: a, path: id.StorePath(), now: a.Now, use: use}
	return &Watcher{c.For(a.AgentIn(a.AgentsOf(id)))}, nil
}

// Announce calls deliver if there is news, and reports whether it did. The cursor moves
// only if deliver succeeds, so a failed delivery loses nothing. Of concurrent watchers
// with one cursor, one delivers.
func (w *Watcher) Announce(ctx context.Context, deliver func(Summary) error) (bool, error) {
	shown, err := w.Show(ctx, func(n *Update) error { return deliver(summarize(n)) })
	if errors.Is(err, ErrNotRecorded) {
		w.app.Warn("%v", err)
		err = nil
	}
	return shown, err
}

// CatchUp fetches the mail that waits at the relay if the cursor is new. The first notice
// would otherwise report only the stored outcomes of the last day. A failure is left to
// [app.Session.Run].
func (w *Watcher) CatchUp(ctx context.Context, s *app.Session) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if n, _ := w.Peek(ctx); n.First && len(n.News) > 0 && s.Relay() != "" {
		_, _ = s.Fetch(ctx, 0, nil)
	}
}

// Wait returns once [Watcher.Announce] has delivered a notice, or ctx is cancelled.
// News that is already there is delivered even after ctx's deadline.
func (w *Watcher) Wait(ctx context.Context, deliver func(Summary) error) error {
	var seen []os.FileInfo
	var seenAgents string
	for reading := context.WithoutCancel(ctx); ; reading = ctx {
		// File notifications would not do: each read creates and removes the log if no
		// other process has the store open.
		if files, running := w.files(), w.agent.Presence(); !slices.EqualFunc(files, seen, app.SameFile) || running != seenAgents {
			done, err := w.Announce(reading, deliver)
			switch {
			case done:
				return nil
			case err == nil:
				seen, seenAgents = files, running
			case ctx.Err() == nil && !errors.Is(err, fault.LockBusy):
				return err
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(noticeInterval):
		}
	}
}

func (w *Watcher) files() []os.FileInfo {
	database, _ := os.Stat(w.path) // nil for a missing file
	log, _ := os.Stat(w.path + "-wal")
	return []os.FileInfo{database, log}
}
