package mailbox

import (
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/ace-toolkit/ace/core/wire"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// matcher is a Filter whose words are folded. The zero value matches everything.
// It does not check the folder, which selects the index to read.
type matcher Filter

func newMatcher(f Filter) matcher {
	words := make([]string, len(f.Words))
	for i, word := range f.Words {
		words[i] = fold(word)
	}
	f.Words = words
	return matcher(f)
}

// folders returns the folders that a list of messages covers.
func (f Filter) folders() []Folder {
	switch f.Folder {
	case "":
		return []Folder{Inbox, Archive}
	case All:
		return []Folder{Inbox, Archive, Trash}
	}
	return []Folder{f.Folder}
}

// key checks the conditions that are the same for a whole conversation.
func (f matcher) key(k Key) bool {
	_, merged := threadid.Parse(f.Thread)
	inRoom := k.RoomID() != ""
	if inRoom {
		_, merged = threadid.ParsePost(f.Thread)
	}
	byAuthor := inRoom && Key{Peer: f.Peer}.RoomID() == ""
	return !(f.Private && inRoom) && (f.Peer == "" || f.Peer == k.Peer || byAuthor) &&
		(f.Thread == "" || f.Thread == k.ThreadID || merged && k.ThreadID == "")
}

// header checks the conditions that need only the index.
func (f matcher) header(m Message) bool {
	switch {
	case f.Type != "" && f.Type != m.Type,
		(f.Received || f.Unhandled) && m.Outgoing,
		f.Sent && !m.Outgoing,
		f.Unseen && !m.Unseen,
		f.Seen && m.Unseen,
		m.At < f.Since,
		f.Before != 0 && m.At >= f.Before:
		return false
	}
	return f.key(m.Key())
}

// state checks the condition for which a post needs its copies.
func (f matcher) state(m Message) bool { return f.State == "" || f.State == m.State }

// agent checks the condition for which a message needs its place.
func (f matcher) agent(m Message) bool {
	return f.Agent == "" || f.Agent == m.FromAgent || !f.Received && f.Agent == m.toAgent
}

// message checks the remaining conditions, except the state and the agent.
func (f matcher) message(m Message) bool {
	switch {
	case f.Thread != "" && f.Thread != m.ThreadID, f.Unhandled && m.Handled, f.Damaged && !m.Damaged,
		f.Peer != "" && f.Peer != m.Peer.ID && f.Peer != m.With().ID:
		return false
	case len(f.Words) == 0:
		return true
	}
	text := fold(string(appendValues(nil, m.Body)))
	for _, word := range f.Words {
		if !strings.Contains(text, word) {
			return false
		}
	}
	return true
}

// appendValues appends the strings and numbers in v. It leaves out member names,
// so that a search for "message" does not match every text. A NUL after each value
// keeps a phrase from matching across two values.
func appendValues(text []byte, v wire.Value) []byte {
	if s, ok := v.AsString(); ok {
		return append(append(text, s...), 0)
	}
	if v.Kind() == wire.Number {
		return append(v.AppendCanonical(text), 0)
	}
	for _, item := range v.Items() {
		text = appendValues(text, item)
	}
	for _, member := range v.Members() {
		text = appendValues(text, member.Value)
	}
	return text
}

// fold removes differences in letter case, Unicode normalisation and white space.
func fold(text string) string {
	// Going through upper case also merges letters with two lower-case forms (σ, ς).
	lower := func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }
	return strings.Join(strings.Fields(strings.Map(lower, norm.NFKC.String(text))), " ")
}
