package news

import (
	"github.com/ace-toolkit/ace/core/store"
)

// The store has one row of news for each copy of a post. An agent wrote one message, so it
// hears of each outcome once.

// outcomeKind returns the kind under which news about an outgoing message is counted. All
// failures have the same one.
func outcomeKind(e store.News) store.NewsKind {
	if e.Kind == store.NewsApproved || e.Kind == store.NewsDenied {
		return e.Kind
	}
	return store.NewsExpired
}

// foldPosts keeps one row for each outcome of a post, and sets n.postIDs.
func (n *Notice) foldPosts(tx *store.Tx) error {
	type outcome struct {
		post string
		kind store.NewsKind
	}
	var kept []store.News
	seen := map[outcome]bool{}
	n.postIDs = map[string]string{}
	for _, e := range n.News {
		post, err := postID(tx, e)
		if err != nil {
			return err
		}
		if post != "" {
			key := outcome{post, outcomeKind(e)}
			if repeats, err := repeatsDecision(tx, e); err != nil {
				return err
			} else if repeats || seen[key] {
				continue
			}
			seen[key], n.postIDs[e.MessageID] = true, post
		}
		kept = append(kept, e)
	}
	n.News = kept
	return nil
}

// postID returns the ID under which the mailbox lists the post that news is about, or "" if
// the news is not about a copy of a post.
func postID(tx *store.Tx, e store.News) (id string, err error) {
	if e.Kind == store.NewsReceived || e.MessageID == "" {
		return "", nil
	}
	_, err = tx.ForFeature().Row(`SELECT o.message_id FROM room_copy AS c
		CROSS JOIN room_copy AS sibling ON sibling.room = c.room AND sibling.post = c.post
		CROSS JOIN outbox AS o ON o.message_id = sibling.message_id
		WHERE c.message_id = ? ORDER BY NOT EXISTS (SELECT 1 FROM mail WHERE source = -o.seq), +o.seq LIMIT 1`, []any{e.MessageID}, &id)
	return id, err
}

// repeatsDecision reports whether an earlier row has the same decision about another copy of
// the post. A decision changes the copies one after another, so its rows can fall into
// different notices. They are close together, which limits the search.
func repeatsDecision(tx *store.Tx, e store.News) (bool, error) {
	if e.Kind != store.NewsApproved && e.Kind != store.NewsDenied && e.Kind != store.NewsAbandoned {
		return false, nil
	}
	return tx.ForFeature().Row(`SELECT 1 FROM room_copy AS c CROSS JOIN outbox AS o ON o.message_id = c.message_id
		CROSS JOIN news AS earlier ON earlier.seq BETWEEN ?2 - ?3 AND ?2 - 1 AND earlier.kind = ?4 AND earlier.code = ?5
		CROSS JOIN room_copy AS sibling ON sibling.message_id = earlier.message_id
		CROSS JOIN outbox AS other ON other.message_id = sibling.message_id
		WHERE c.message_id = ?1 AND +sibling.room = c.room AND +sibling.post = c.post AND +sibling.peer <> c.peer AND +other.held_at = o.held_at LIMIT 1`,
		[]any{e.MessageID, e.Seq, newsPage, string(e.Kind), e.Code}, new(int))
}
