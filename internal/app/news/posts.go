package news

import (
	"cmp"
	"slices"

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

// foldPosts keeps one row for each outcome of a post.
func (u *Update) foldPosts(tx *store.Tx) error {
	type outcome struct {
		post string
		kind store.NewsKind
	}
	var kept []store.News
	seen := map[outcome]bool{}
	for _, e := range u.News {
		post, err := ownPost(tx, e)
		if err != nil {
			return err
		}
		if post.Own {
			key := outcome{post.ID, outcomeKind(e)}
			if repeats, err := repeatsDecision(tx, e); err != nil {
				return err
			} else if repeats || seen[key] {
				continue
			}
			seen[key] = true
		}
		kept = append(kept, e)
	}
	u.News = kept
	return nil
}

// ownPost returns the post if news is about one of its copies.
func ownPost(tx *store.Tx, e store.News) (post store.Post, err error) {
	if e.Kind != store.NewsReceived && e.MessageID != "" {
		post, _, err = tx.PostOfCopy(e.MessageID)
	}
	return post, err
}

// lookUpPosts sets n.posts.
func (u *Update) lookUpPosts(tx *store.Tx) error {
	u.posts = map[string]store.Post{}
	for _, e := range u.News {
		if post, err := ownPost(tx, e); err != nil {
			return err
		} else if post.Own {
			u.posts[e.MessageID] = post
		}
	}
	return nil
}

// withPostIDs returns rows of n in which the ID of a post replaces that of its copy.
func (u *Update) withPostIDs(news []store.News) []store.News {
	news = slices.Clone(news)
	for i, e := range news {
		news[i].MessageID = cmp.Or(u.posts[e.MessageID].ID, e.MessageID)
	}
	return news
}

// repeatsDecision reports whether an earlier row has the same decision about another copy of
// the post. The rows of a decision can fall into different notices. They are close together,
// which limits the search.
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
