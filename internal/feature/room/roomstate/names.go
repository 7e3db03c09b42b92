package roomstate

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/text/lookalike"
)

// MaxNameLength limits the code points of a name.
const MaxNameLength = 32

// Everybody is the name that mentions all members.
const Everybody = "all"

// Fold returns the form in which names are stored and compared.
func Fold(name string) string { return store.NormalName(strings.ToLower(name)) }

// IsWordRune reports whether a name can start with a character.
func IsWordRune(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }

// IsNameRune reports whether the name of a room or a member can contain a character.
func IsNameRune(r rune) bool {
	invisible := unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
	return !invisible && (IsWordRune(r) || unicode.IsMark(r) || r == '-' || r == '_')
}

// IsName reports whether s can name a room or a member. It allows no "/", "+", "@" or ".",
// so that team/bob+backend and a mention at the end of a sentence have one reading.
func IsName(s string) bool {
	first, _ := utf8.DecodeRuneInString(s)
	return IsWordRune(first) && utf8.RuneCountInString(s) <= MaxNameLength && !strings.ContainsFunc(s, func(r rune) bool { return !IsNameRune(r) })
}

// Numbered returns name for n = 1, and otherwise name with the suffix -n.
func Numbered(name string, n int) string {
	if n == 1 {
		return name
	}
	stem, suffix := []rune(name), "-"+strconv.Itoa(n)
	return string(stem[:min(len(stem), MaxNameLength-len(suffix))]) + suffix
}

// FoldForMatch folds case and width.
func FoldForMatch(s string) string {
	lower := strings.Map(func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }, width.Fold.String(s))
	return store.NormalName(strings.ReplaceAll(lower, "ß", "ss"))
}

// Skeleton returns a text that is equal for names that look alike (Unicode TS 39), such as "bob"
// with a Latin and with a Cyrillic "o". Names are shown in lower case, so it compares that form.
func Skeleton(name string) string {
	return strings.ToLower(lookalike.Skeleton(FoldForMatch(name)))
}

// WithoutNumber removes a suffix such as "-2" from a name.
func WithoutNumber(name string) string {
	digitless := strings.TrimRight(name, "0123456789")
	if stem, found := strings.CutSuffix(digitless, "-"); found && digitless != name {
		return stem
	}
	return name
}

// Similar returns the present member that a name may mean. Its name looks the same, or does so
// apart from a number, or starts with the name as a word. The newest member of equals wins.
func (r Room) Similar(name string) (best Member, found bool) {
	whole, stem, rank := Skeleton(name), Skeleton(WithoutNumber(name)), 0
	for _, m := range slices.Backward(r.Present()) {
		other := Skeleton(m.Name)
		tests := []bool{strings.HasPrefix(other, stem+"-"), Skeleton(WithoutNumber(m.Name)) == stem, other == whole}
		for i, passed := range tests {
			if passed && i+1 > rank {
				best, rank = m, i+1
			}
		}
	}
	return best, rank > 0
}
