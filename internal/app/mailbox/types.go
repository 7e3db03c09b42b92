package mailbox

import (
	"github.com/ace-toolkit/ace/core/profile"
	"github.com/ace-toolkit/ace/core/profile/file"
	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/core/wire"
)

// Folder is where the owner has filed a message.
type Folder string

// The folders. New messages of both directions start in Inbox.
const (
	Inbox   Folder = "inbox"
	Archive Folder = "archive"
	Trash   Folder = "trash"
	All     Folder = "all" // in a Filter: all three folders
)

// Position identifies a message in one store and is the cursor for paging. Newer
// messages have higher positions. A position is never reused.
type Position int64

// Arrival is like [Position], but numbers only the received messages.
type Arrival int64

// Key identifies a conversation: the messages exchanged with one peer in one
// thread, or outside any thread. The threads of questions and replies count as none.
// The posts of a room are one conversation without a thread.
type Key struct {
	Peer     string // ACE ID, or a room's address
	ThreadID string // untrusted; "" outside a thread
}

// Peer is an ACE ID with the names that the store has for it.
type Peer struct {
	ID      string
	Petname string // chosen by the owner, or ""
	Handle  string // "@bob@relay.example" if it was resolved to this ID, or ""
	Own     bool   // the ID is the identity's own; set only in a message
}

// Name returns the petname, else the handle, else the start of the ID.
func (p Peer) Name() string {
	switch {
	case p.Own:
		return "your agents"
	case p.Petname != "":
		return p.Petname
	case p.Handle != "":
		return p.Handle
	}
	return p.ID[:min(len(p.ID), len("ace:sha256:")+12)]
}

// Message is a received or an outgoing message. Times are Unix seconds.
type Message struct {
	Position  Position
	MessageID string
	Peer      Peer // the sender, or the recipient if Outgoing; that of a post is the room
	Room      Room
	PostID    string // the same at all members; "" unless it is a post
	Outgoing  bool
	Type      string
	ThreadID  string     // untrusted
	InReplyTo string     // the message of the other side, or the post, that this one answers, or ""
	Body      wire.Value // untrusted; null if Damaged
	Damaged   bool       // the stored body cannot be decrypted
	At        int64      // when it was received or written
	State     string     // one of the core.State constants
	Folder    Folder
	TrashedAt int64 // 0 outside Trash
	Unseen    bool  // received and not yet seen
	// Writer is the own token, agent or handler that wrote the message, in either direction.
	Writer store.Writer

	WrittenAt  int64 // the time of writing, which is the sender's claim; never later than At
	ValidUntil int64 // the sender's deadline, or 0

	// Received messages only.
	Arrival      Arrival
	FromAgent    string // the own agent that wrote it, or ""
	SentAt       int64  // the sender's timestamp
	Handled      bool
	Expired      bool   // ValidUntil had passed when the message was read
	HandlerError string // the last failure of a handler, or ""

	// Outgoing messages only; see core.Outgoing.
	SettledAt                     int64
	RemoteCode, LastError, Reason string
	Cause                         string // why it has not arrived, as a lower-case clause, or ""; untrusted
	ApprovalOverdue               bool   // State is rejected, but the owner can still approve the message
	Copies                        []Copy // of a post; State is that of the copy that has come least far

	toAgent string // the recipient of a message between own agents
	merged  bool   // the message is in the conversation without a thread, although it has one
}

// Key returns the conversation that m belongs to.
func (m Message) Key() Key {
	if m.merged || m.IsPost() {
		return Key{Peer: m.With().ID}
	}
	return Key{m.Peer.ID, m.ThreadID}
}

// Text returns the text of a text message, a description of a file, the JSON body of any other type, and
// "" for a damaged message. The result is not sanitised.
func (m Message) Text() string {
	switch {
	case m.Damaged:
		return ""
	case m.Type == profile.TextType:
		return profile.TextOf(m.Body)
	case m.Type == file.ID:
		return FileText(m.Body)
	}
	return string(m.Body.Canonical())
}

// Conversation summarises the messages of one conversation in one folder.
type Conversation struct {
	Key              Key
	Peer             Peer
	Folder           Folder
	Messages, Unseen int
	Last             Message
	HasDraft         bool
}

// Filter selects messages. A message must meet every condition that is set.
type Filter struct {
	Folder         Folder // "": Inbox for conversations, Inbox and Archive for messages
	Peer           string // a room's address, or an ACE ID, which also selects the peer's posts
	Agent          string // an own agent that wrote the message or, unless Received is set, that it is for
	Private        bool   // no posts
	Type           string // full type name
	Thread         string // full thread ID
	State          string
	Received, Sent bool
	Unseen, Seen   bool
	Unhandled      bool
	Damaged        bool
	Since, Before  int64    // Since <= At < Before, so a late post counts from its arrival
	Words          []string // each occurs in the body, in any letter case
}

// Query asks for one page of messages or conversations, newest first.
type Query struct {
	Filter       Filter
	Conversation Key      // zero: every conversation
	Cursor       Position // Next of the previous page; 0 starts at the newest
	Limit        int      // 0: 50 for a page, unlimited for a search

	// A query that sets one of these fields finds only received messages, and must not name a
	// Conversation.
	OldestFirst bool
	Behind      Arrival // the query continues behind this message, in its order
	SkipQuiet   bool    // leaves out the posts that wake no agent
}

// Page is one page of messages, newest first.
type Page struct {
	Messages []Message
	Next     Position // 0 on the last page
}

// ConversationPage is one page of conversations, most recently active first.
type ConversationPage struct {
	Conversations []Conversation
	Next          Position // 0 on the last page
}

// FolderCount is the size of one folder.
type FolderCount struct{ Messages, Unseen int }

// Counts are the totals for a status bar. A post counts once.
type Counts struct {
	Inbox, Archive, Trash FolderCount
	Outbox                int // queued or relayed
	Approvals             int // outgoing messages that wait for the owner
	ExpiredHolds          int // those that the owner can still approve after their approval period
	Requests              int // contact requests
	Quarantine            int
}

// Selection names the messages that an action applies to. A conversation stands
// for its messages in its folder up to Last, so a message that arrived after the
// conversation was listed is not affected.
type Selection struct {
	Messages      []Position
	Conversations []Conversation
}

// Draft is an unsent message. A conversation has at most one.
type Draft struct {
	Key       Key
	Text      string
	UpdatedAt int64 // set by SaveDraft
	Damaged   bool  // the stored text cannot be decrypted

	// The ID and the sender of the message that the draft answers, or "".
	AnswersID, AnswersPeer string
}
