package roomstate

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/width"

	"github.com/ace-toolkit/ace/core/store"
	"github.com/ace-toolkit/ace/internal/text/lookalike"
)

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
