package roster

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// The limits of a room.
const (
	MaxMembers = 100  // that an owner admits, including itself
	MaxEntries = 1000 // present and former members
	// maxPresent exceeds MaxMembers, because a roster can merge two copies of a restored owner.
	maxPresent = 2 * MaxMembers
)

// Time is a time in Unix seconds.
type Time int64

// Day is the length of a day.
const Day Time = 86400

// maxClockOffset limits how far the time of joining may differ from the clock of the owner.
const maxClockOffset Time = 300

// Number identifies a roster. It rises with each one, and is at least the owner's time in
// milliseconds, so an owner that was restored from a backup does not repeat a number.
type Number int64

func (t Time) number() Number { return Number(t) * 1000 }

// Time returns the latest time at which the roster can have been made.
func (n Number) Time() Time { return Time(n / 1000) }

// Version orders the states of a room.
type Version struct {
	Term   int64  `json:"term"` // how often the room has changed its owner
	Number Number `json:"number"`
}

func (v Version) after(other Version) bool {
	if v.Term != other.Term {
		return v.Term > other.Term
	}
	return v.Number > other.Number
}

// Membership identifies one stay of a member in a room, by the number of the roster that began it. A
// later stay has a higher value.
type Membership Number

// undone is the Membership of an entry that rule 4 has undone. Any other entry replaces it.
const undone Membership = 0

// Member is one entry of a roster.
type Member struct {
	ACEID    string     `json:"aceId"`
	Name     string     `json:"name"` // unique in the room; untrusted
	Relay    string     `json:"relay"`
	Joined   Membership `json:"joined"`
	JoinedAt Time       `json:"joinedAt"` // by the owner's clock; for a leave, see [Departure]
	Gone     bool       `json:"gone,omitempty"`
}

func (m Member) present() bool { return m.ACEID != "" && !m.Gone }

// isUndone reports whether rule 4 has undone the entry.
func (m Member) isUndone() bool { return m.Gone && m.Joined == undone }

// Members are present and former members, in the order of joining.
type Members []Member

func (list Members) index(aceID string) int {
	for i := range list {
		if list[i].ACEID == aceID {
			return i
		}
	}
	return -1
}

// Find returns the present or former member with an ACE ID.
func (list Members) Find(aceID string) (Member, bool) {
	if i := list.index(aceID); i >= 0 {
		return list[i], true
	}
	return Member{}, false
}

// Has reports whether an identity is a present member.
func (list Members) Has(aceID string) bool {
	i := list.index(aceID)
	return i >= 0 && !list[i].Gone
}

// hasEntry reports whether an identity is a present or former member.
func (list Members) hasEntry(aceID string) bool { return list.index(aceID) >= 0 }

// Present returns the members who have not left or been removed.
func (list Members) Present() Members {
	return slices.DeleteFunc(slices.Clone(list), func(m Member) bool { return m.Gone })
}

const (
	// MaxNameLength limits the code points of a title or name.
	MaxNameLength = 32
	// Everybody is the name that mentions all members. No member gets it.
	Everybody = "all"
)

// Fold returns the form in which names are stored and compared.
func Fold(name string) string { return norm.NFC.String(strings.ToLower(name)) }

// IsWordRune reports whether a name can start with a character.
func IsWordRune(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }

// IsNameRune reports whether the name of a room or a member can contain a character.
func IsNameRune(r rune) bool {
	isASCII := r < utf8.RuneSelf
	invisible := !isASCII && unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
	if invisible {
		return false
	}
	return IsWordRune(r) || unicode.IsMark(r) || r == '-' || r == '_'
}

// IsName reports whether s can name a room or a member. It allows no "/", "+", "@" or ".",
// so that team/bob+backend and a mention at the end of a sentence have one reading.
func IsName(s string) bool {
	first, _ := utf8.DecodeRuneInString(s)
	if !IsWordRune(first) || utf8.RuneCountInString(s) > MaxNameLength {
		return false
	}
	return !strings.ContainsFunc(s, func(r rune) bool { return !IsNameRune(r) })
}

// NameFrom turns any text into a name: "Ann Lee" becomes "ann-lee".
func NameFrom(text, fallback string) string {
	words := strings.FieldsFunc(Fold(text), func(r rune) bool { return !IsNameRune(r) })
	name := strings.Join(words, "-")
	name = strings.TrimLeftFunc(name, func(r rune) bool { return !IsWordRune(r) })
	return cmp.Or(truncate(name, MaxNameLength), fallback)
}

// Numbered returns name for n = 1, and otherwise name with the suffix -n.
func Numbered(name string, n int) string {
	if n == 1 {
		return name
	}

	suffix := "-" + strconv.Itoa(n)
	return truncate(name, MaxNameLength-len(suffix)) + suffix
}

// truncate returns at most the first limit code points of a text.
func truncate(text string, limit int) string {
	runes := []rune(text)
	return string(runes[:min(len(runes), limit)])
}

// NameFor returns a unique name that is based on the requested one. A present or former member
// keeps its name, and nobody else gets it.
func (list Members) NameFor(aceID, requested string) string {
	if m, ok := list.Find(aceID); ok {
		return m.Name
	}

	stem := NameFrom(requested, "member")
	for n := 1; ; n++ {
		name := Numbered(stem, n)
		taken := slices.ContainsFunc(list, func(m Member) bool { return m.Name == name })
		if !taken && name != Everybody {
			return name
		}
	}
}
