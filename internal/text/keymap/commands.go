package keymap

// Command is the name of something that a key or the command line runs.
type Command string

// The commands. Their names are configuration keys and must not change.
const (
	Down        Command = "down"
	Up          Command = "up"
	Top         Command = "top"
	Bottom      Command = "bottom"
	PageDown    Command = "page-down"
	PageUp      Command = "page-up"
	Open        Command = "open"
	Back        Command = "back"
	NextPane    Command = "next-pane"
	NextMailbox Command = "next-mailbox"
	PrevMailbox Command = "prev-mailbox"
	Mailbox     Command = "mailbox"
	Files       Command = "files"
	Zoom        Command = "zoom"

	NextMessage Command = "next-message"
	PrevMessage Command = "prev-message"
	ScrollRight Command = "scroll-right"
	ScrollLeft  Command = "scroll-left"
	Raw         Command = "raw"
	Plain       Command = "plain"
	CopyText    Command = "copy-text"
	Pipe        Command = "pipe"
	Save        Command = "save"
	View        Command = "view"
	Page        Command = "pager"

	Reply     Command = "reply"
	NewThread Command = "new-thread"
	Compose   Command = "compose"
	Quote     Command = "quote"
	Task      Command = "task"
	Deal      Command = "deal"
	Pair      Command = "pair"
	Join      Command = "join"
	Links     Command = "links"
	Room      Command = "room"
	Invite    Command = "invite"
	Leave     Command = "leave"
	Withdraw  Command = "withdraw"
	Share     Command = "share"
	Mute      Command = "mute"

	Accept  Command = "accept"
	Reject  Command = "reject"
	Edit    Command = "edit"
	Retry   Command = "retry"
	Abandon Command = "abandon"
	Block   Command = "block"
	Name    Command = "name"
	Safety  Command = "safety"
	Details Command = "details"
	Copy    Command = "copy"

	Search     Command = "search"
	NextMatch  Command = "next-match"
	PrevMatch  Command = "prev-match"
	Filter     Command = "filter"
	Mark       Command = "mark"
	Archive    Command = "archive"
	Trash      Command = "trash"
	Restore    Command = "restore"
	Undo       Command = "undo"
	Delete     Command = "delete"
	EmptyTrash Command = "empty-trash"
	Erase      Command = "erase"
	MarkUnread Command = "mark-unread"
	MarkRead   Command = "mark-read"

	Help     Command = "help"
	Prompt   Command = "command"
	Status   Command = "status"
	Dismiss  Command = "dismiss"
	Log      Command = "log"
	Identity Command = "identity"
	Redraw   Command = "redraw"
	Suspend  Command = "suspend"
	Quit     Command = "quit"

	Send    Command = "send"
	Editor  Command = "editor"
	Attach  Command = "attach"
	NoReply Command = "no-reply"
	Close   Command = "close"
)

// Scope says when a binding is active.
type Scope int

// The scopes. A key has one meaning in each.
const (
	Browsing Scope = 1 << iota // no text field has the focus
	Typing                     // a text field has the focus
	Always   = Browsing | Typing
)

// Binding is one row of the key table.
type Binding struct {
	Group   string
	Command Command
	Scope   Scope
	Keys    []string
	Help    string
}

type keys = []string

var defaults = []Binding{
	{"Move", Down, Browsing, keys{"j", "down"}, "next row, or scroll down"},
	{"Move", Up, Browsing, keys{"k", "up"}, "previous row, or scroll up"},
	{"Move", Top, Browsing, keys{"g", "home"}, "go to the top"},
	{"Move", Bottom, Browsing, keys{"G", "end"}, "go to the bottom"},
	{"Move", PageDown, Browsing, keys{"ctrl+d", "pgdown"}, "half a page down"},
	{"Move", PageUp, Browsing, keys{"ctrl+u", "pgup"}, "half a page up"},
	{"Move", Open, Browsing, keys{"enter", "l", "right"}, "open the selected row"},
	{"Move", Back, Browsing, keys{"esc", "h", "left"}, "go back; clear marks or search"},
	{"Move", NextPane, Browsing, keys{"tab", "shift+tab"}, "switch between list and reader"},
	{"Move", NextMailbox, Browsing, keys{"]"}, "next mailbox"},
	{"Move", PrevMailbox, Browsing, keys{"["}, "previous mailbox"},
	{"Move", Mailbox, Browsing, keys{"1", "2", "3", "4", "5", "6", "7", "8", "9", "0"}, "go to a mailbox"},
	{"Move", Files, Browsing, keys{"f"}, "list files and transfers"},
	{"Move", Zoom, Browsing, keys{"+", "-"}, "show one pane or all"},

	{"Read", NextMessage, Browsing, keys{"J", "shift+down"}, "select the next message"},
	{"Read", PrevMessage, Browsing, keys{"K", "shift+up"}, "select the previous message"},
	{"Read", ScrollRight, Browsing, keys{">", "shift+right"}, "scroll code and tables right"},
	{"Read", ScrollLeft, Browsing, keys{"<", "shift+left"}, "scroll code and tables left"},
	{"Read", Raw, Browsing, keys{"V"}, "show raw or formatted text"},
	{"Read", Plain, Browsing, keys{"F"}, "show the message without borders"},
	{"Read", CopyText, Browsing, keys{"C"}, "copy the message, code or a link"},
	{"Read", Pipe, Browsing, keys{"|"}, "pipe the message to a command"},
	{"Read", Save, Browsing, keys{"W"}, "save the message or its file"},
	{"Read", View, Browsing, keys{"o"}, "read a received text file"},
	{"Read", Page, Browsing, keys{"P"}, "open the message in $PAGER"},

	{"Write", Reply, Browsing, keys{"r"}, "reply"},
	{"Write", NewThread, Browsing, keys{"R"}, "new thread, or private reply"},
	{"Write", Compose, Browsing, keys{"c"}, "write to a contact or a new peer"},
	{"Write", Quote, Browsing, keys{"Q"}, "ask the peer for a quote"},
	{"Write", Task, Browsing, keys{"T"}, "invite the peer to a task"},
	{"Write", Deal, Browsing, keys{"m"}, "next message of a trade or task"},
	{"Write", Pair, Browsing, nil, "make a link for a new contact"},
	{"Write", Join, Browsing, nil, "use a link that you were given"},
	{"Write", Links, Browsing, nil, "list or cancel your links"},
	{"Write", Room, Browsing, nil, "create a room"},
	{"Write", Invite, Browsing, nil, "invite people to the room"},
	{"Write", Leave, Browsing, nil, "leave the room"},
	{"Write", Withdraw, Browsing, keys{"Z"}, "take the post back"},
	{"Write", Share, Browsing, keys{"H"}, "share earlier posts with a member"},
	{"Write", Mute, Browsing, nil, "mute or unmute the room"},
	{"Write", Send, Typing, keys{"ctrl+s"}, "send the draft or form"},
	{"Write", Editor, Typing, keys{"ctrl+e"}, "edit the draft in $EDITOR"},
	{"Write", Attach, Typing, keys{"ctrl+o"}, "attach a file to the draft"},
	{"Write", NoReply, Typing, keys{"ctrl+r"}, "let the draft answer no message"},
	{"Write", Close, Typing, keys{"esc"}, "close and keep the draft"},

	{"Decide", Accept, Browsing, keys{"a"}, "accept, approve or release"},
	{"Decide", Reject, Browsing, keys{"x"}, "reject, deny or delete"},
	{"Decide", Edit, Browsing, keys{"w"}, "rewrite and approve a held text"},
	{"Decide", Retry, Browsing, keys{"y"}, "retry an outgoing message now"},
	{"Decide", Abandon, Browsing, keys{"A"}, "stop retrying, or cancel a file"},
	{"Decide", Block, Browsing, keys{"B"}, "block or unblock the peer"},
	{"Decide", Name, Browsing, keys{"p"}, "give the peer a petname"},
	{"Decide", Safety, Browsing, keys{"s"}, "show card and safety words"},
	{"Decide", Details, Browsing, keys{"i", "t"}, "show IDs, timeline and JSON"},
	{"Decide", Copy, Browsing, keys{"Y"}, "copy the peer's ACE ID"},

	{"Organise", Search, Browsing, keys{"/"}, "search all messages"},
	{"Organise", NextMatch, Browsing, keys{"n"}, "next search result"},
	{"Organise", PrevMatch, Browsing, keys{"N"}, "previous search result"},
	{"Organise", Filter, Browsing, keys{`\`}, "filter this mailbox"},
	{"Organise", Mark, Browsing, keys{"space", "v"}, "mark a row, to act on several"},
	{"Organise", Archive, Browsing, keys{"e"}, "archive"},
	{"Organise", Trash, Browsing, keys{"d"}, "move to the trash"},
	{"Organise", Restore, Browsing, keys{"u"}, "move back to the inbox"},
	{"Organise", Delete, Browsing, keys{"D"}, "delete now, without the trash"},
	{"Organise", EmptyTrash, Browsing, keys{"E"}, "empty the trash"},
	{"Organise", Erase, Browsing, keys{"X"}, "erase the contact and its history"},
	{"Organise", MarkUnread, Browsing, keys{"U"}, "mark as unread"},
	{"Organise", MarkRead, Browsing, keys{"M"}, "mark the conversation as read"},
	{"Organise", Undo, Browsing, keys{"z"}, "undo the last move or mark"},

	{"General", Help, Browsing, keys{"?"}, "list the keys"},
	{"General", Prompt, Browsing, keys{":"}, "run a command by name"},
	{"General", Status, Browsing, keys{"S"}, "show your address and warnings"},
	{"General", Dismiss, Browsing, nil, "hide the recovery key's reminder"},
	{"General", Log, Browsing, keys{"L"}, "show the command log"},
	{"General", Identity, Browsing, keys{"I"}, "switch identity"},
	{"General", Redraw, Always, keys{"ctrl+l"}, "reload and redraw"},
	{"General", Suspend, Always, keys{"ctrl+z"}, "suspend to the shell"},
	{"General", Quit, Browsing, keys{"q"}, "leave the reader, or quit"},
}
