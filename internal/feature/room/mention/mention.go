// Package mention finds the members that a text names with "@". It has no I/O.
package mention

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ace-toolkit/ace/internal/feature/room/roomstate"
	"github.com/ace-toolkit/ace/internal/proto/roster"
	"github.com/ace-toolkit/ace/internal/proto/threadid"
)

// Limits on the work that one post can cause.
const (
	maxMentionedAgents = 16 // of one member
	maxUnmatched       = 16
)

// Mentions is what the @words of a text mean. Each list is in the order of the text, without
// repetitions.
type Mentions struct {
	Found     []Mention
	Unmatched []Unmatched
}

// Mention names a present member. For @all, Member has only the name "all".
type Mention struct {
	Member roomstate.Member
	Agent  string // the name after "+", or ""; the member need not have such an agent

	ending string // punctuation after Agent, which may also be the end of the agent's name
}

// String returns the mention without its "@".
func (m Mention) String() string {
	if m.Agent == "" {
		return m.Member.Name
	}
	return m.Member.Name + "+" + m.Agent
}

// Includes reports whether the mention names a member, or all members.
func (m Mention) Includes(aceID string) bool { return m.Member.ACEID == aceID || m.Member.ACEID == "" }

// Spellings returns the names that the mentioned agent may have, the longest first.
func (m Mention) Spellings() []string {
	return slices.DeleteFunc(slices.Compact([]string{m.Agent + m.ending, m.Agent}), func(name string) bool { return !threadid.IsAgentName(name) })
}

// Unmatched is an @word that names no present member.
type Unmatched struct {
	Word    string // in lower case, without its "@"
	Former  bool   // it names a former member
	Similar string // the name of a present member that may be meant, or ""
}

// Find finds the mentions of a text. The author and the recipients of a post both use it.
//
// A mention is @NAME or @ROOM/NAME, optionally with +AGENT. The longest name of a member wins,
// in any case and width. Code, quoted lines, URLs and an escaped "@" are skipped.
func Find(r roomstate.Room, text string) Mentions {
	if !strings.ContainsAny(text, "@＠") {
		return Mentions{}
	}
	f := mentionFinder{room: r, names: spellings(r), agents: map[string]int{}, seen: map[Mention]bool{}}
	text = roomstate.FoldForMatch(prose(text))
	for at, end := 0, -2; ; {
		i := strings.IndexByte(text[at:], '@')
		if i < 0 {
			return f.Mentions
		}
		previous, _ := utf8.DecodeLastRuneInString(text[:at+i])
		inList := end == at+i-1 // as in @ann/@bob
		at += i + 1
		if previous == '/' && !inList || continuesWord(previous) && (!isUnspaced(previous) || isDomain(text[at:])) {
			continue
		}
		if n := f.read(text[at:]); n > 0 {
			at += n
			end = at
		}
	}
}

// FindAsAuthor is [Find] for a text that this identity writes. The other members do
// not know its local name for the room.
func FindAsAuthor(r roomstate.Room, text string) Mentions {
	r.Name = ""
	return Find(r, text)
}

// OfMember reports whether a text mentions a present member, one of its agents or all members.
func OfMember(r roomstate.Room, aceID, text string) bool {
	return slices.ContainsFunc(Find(r, text).Found, func(m Mention) bool { return m.Includes(aceID) })
}

// Candidates returns the names of the other present members in the order of joining, and
// then the name for all members.
func Candidates(r roomstate.Room, self string) (names []string) {
	for _, m := range r.Present() {
		if m.ACEID != self {
			names = append(names, m.Name)
		}
	}
	return append(names, roster.Everybody)
}

// spelling is a name in the form in which it is compared with a text.
type spelling struct {
	roomstate.Member
	key string
	// suffix is the position in key of the hyphen before a number that separates namesakes, or
	// 0. That hyphen has replaced no blank, so "@fred 2 things" does not mention fred-2.
	suffix int
}

func spellings(r roomstate.Room) []spelling {
	list, taken := []spelling{{Member: roomstate.Member{Name: roster.Everybody}, key: roster.Everybody}}, map[string]bool{roomstate.Skeleton(roster.Everybody): true}
	for _, m := range r.Members {
		taken[roomstate.Skeleton(m.Name)] = true
	}
	for _, m := range r.Members {
		s := spelling{Member: m, key: roomstate.FoldForMatch(m.Name)}
		if stem := roomstate.WithoutNumber(s.key); stem != s.key && taken[roomstate.Skeleton(stem)] {
			s.suffix = len(stem)
		}
		list = append(list, s)
	}
	return list
}

// match returns the length of the name at the start of a text, or 0 if it is not there.
func (s spelling) match(text string) int {
	rest, wordStart := text, 0
	for i := 0; i < len(s.key); i++ {
		n := 0
		if rest != "" && rest[0] == s.key[i] {
			n = 1
		} else if s.key[i] == '-' && i != s.suffix {
			n = separatorLength(s.key[wordStart:i], rest)
		}
		if n == 0 {
			return 0
		}
		if rest = rest[n:]; s.key[i] == '-' {
			wordStart = i + 1
		}
	}
	if !endsWord(s.key, rest) {
		return 0
	}
	return len(text) - len(rest)
}

// separatorLength returns the length of what stands for a hyphen at the start of a text, after a
// word of a name. A dot with a blank ends a sentence, unless the word is as short as "J" or "Dr".
func separatorLength(word, text string) int {
	if strings.HasPrefix(text, ". ") && utf8.RuneCountInString(word) <= 2 {
		return 2
	}
	if r, n := utf8.DecodeRuneInString(text); unicode.Is(unicode.Zs, r) || strings.ContainsRune(".'’·・", r) {
		return n
	}
	return 0
}

type mentionFinder struct {
	Mentions
	room   roomstate.Room
	names  []spelling
	agents map[string]int // counts the mentioned agents of each ACE ID
	seen   map[Mention]bool
}

// read records what follows an "@". It returns the length of a member's name, with the room and
// the agent, or 0 if there is none.
func (f *mentionFinder) read(text string) int {
	word, afterWord := cutWord(text, roster.IsNameRune)
	if first, _ := utf8.DecodeRuneInString(word); !roster.IsWordRune(first) {
		return 0
	}
	rest, inPath := text, continuesPath(afterWord)
	if inPath {
		rest = afterWord[1:]
	}
	members, n := f.longest(rest)
	name, rest := rest[:n], rest[n:]
	last, _ := utf8.DecodeLastRuneInString(name)
	switch {
	case n == 0 && inPath && isCalled(f.room, word):
		name, _ = cutWord(rest, roster.IsNameRune)
		f.miss(name, false, name)
		return 0
	case n == 0 && !inPath && !strings.HasPrefix(afterWord, "@"):
		f.miss(strings.TrimRight(word, "-_"), false, word)
		return 0
	case n == 0, continuesPath(rest), strings.HasPrefix(rest, "@") && !isUnspaced(last): // a path, a package or a handle
		return 0
	case inPath && !isCalled(f.room, word):
		f.miss(word+"/"+name, false, members[0].Name)
		return 0
	}
	agent, rest := cutAgent(rest)
	for _, m := range members {
		if m.Gone {
			f.miss(m.Name, true, m.Name)
		} else {
			f.add(m, agent)
		}
	}
	return len(text) - len(rest)
}

// longest returns the members with the longest name at the start of a text, and its length
// there. An owner on an earlier release may have given several members names that fold alike.
func (f *mentionFinder) longest(text string) (members []roomstate.Member, length int) {
	for _, s := range f.names {
		if n := s.match(text); n > length {
			members, length = []roomstate.Member{s.Member}, n
		} else if n > 0 && n == length {
			members = append(members, s.Member)
		}
	}
	return members, length
}

func (f *mentionFinder) add(member roomstate.Member, agent string) {
	m := Mention{Member: member, Agent: strings.TrimRight(agent, "._-")}
	if !threadid.IsAgentName(m.Agent) || f.agents[member.ACEID] == maxMentionedAgents {
		m.Agent, agent = "", ""
	}
	if f.seen[m] {
		return
	}
	if f.seen[m] = true; m.Agent != "" {
		f.agents[member.ACEID]++
	}
	m.ending = agent[len(m.Agent):]
	f.Found = append(f.Found, m)
}

// miss records an @word that names no present member. meant is the part of it that is a name.
func (f *mentionFinder) miss(word string, former bool, meant string) {
	if letters := []rune(word); len(letters) > roster.MaxNameLength {
		word = string(letters[:roster.MaxNameLength])
	}
	if len(f.Unmatched) < maxUnmatched && !slices.ContainsFunc(f.Unmatched, func(u Unmatched) bool { return u.Word == word }) {
		similar, _ := f.room.Similar(meant)
		f.Unmatched = append(f.Unmatched, Unmatched{Word: word, Former: former, Similar: similar.Name})
	}
}

// cutAgent cuts +AGENT from the start of a text. agent is "" if there is none.
func cutAgent(text string) (agent, rest string) {
	after, found := strings.CutPrefix(text, "+")
	agent, rest = cutWord(after, func(r rune) bool { return r < utf8.RuneSelf && (roster.IsNameRune(r) || r == '.') })
	if !found || !endsWord(agent, rest) {
		return "", text
	}
	return agent, rest
}

func continuesWord(r rune) bool { return roster.IsNameRune(r) && r != '-' && r != '_' }

// isUnspaced reports whether a character belongs to a script in which no blank separates a name
// from the next word. Korean has blanks, but attaches particles to a name.
func isUnspaced(r rune) bool {
	return r == 'ー' || r >= utf8.RuneSelf && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul,
		unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar, unicode.Tibetan)
}

// endsWord reports whether a name is complete if rest follows it. Hyphens and underscores at the
// end of a word are punctuation.
func endsWord(name, rest string) bool {
	last, _ := utf8.DecodeLastRuneInString(name)
	trimmed := strings.TrimLeft(rest, "-_")
	next, _ := utf8.DecodeRuneInString(trimmed)
	return !continuesWord(next) || len(trimmed) == len(rest) && !unicode.IsMark(next) && (isUnspaced(last) || isUnspaced(next))
}

// isDomain reports whether a text starts like the host of an email address.
func isDomain(text string) bool {
	isASCII := func(r rune) bool { return r < utf8.RuneSelf && roster.IsNameRune(r) }
	label, rest := cutWord(text, isASCII)
	return label != "" && len(rest) > 1 && rest[0] == '.' && isASCII(rune(rest[1]))
}

// continuesPath reports whether a text starts with a slash and a name, as in @types/node.
func continuesPath(text string) bool {
	after, found := strings.CutPrefix(text, "/")
	next, _ := utf8.DecodeRuneInString(after)
	return found && roster.IsNameRune(next)
}

// isCalled reports whether a word names the room in a mention. The author's own name for the
// room is unknown, so the word must be the local name, the title, or the title with the number
// that a member gets who already uses that name.
func isCalled(r roomstate.Room, word string) bool {
	title := roomstate.FoldForMatch(r.Title)
	n, _ := strconv.Atoi(word[strings.LastIndex(word, "-")+1:])
	return word == roomstate.FoldForMatch(r.Name) || word == title || n > 1 && word == roster.Numbered(title, n)
}

func cutWord(s string, belongs func(rune) bool) (word, rest string) {
	rest = strings.TrimLeftFunc(s, belongs)
	return s[:len(s)-len(rest)], rest
}

// OfOthers reports whether a text of this identity mentions another present member, or an agent.
func OfOthers(r roomstate.Room, self, text string) bool {
	return slices.ContainsFunc(FindAsAuthor(r, text).Found, func(m Mention) bool { return m.Member.ACEID != self || m.Agent != "" })
}
