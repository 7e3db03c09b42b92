package clientconfig

import (
	"bytes"
	"encoding/json"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/tailscale/hujson"
)

// json5Token matches a comment, a string, or a run of text without punctuation.
var json5Token = lazyPattern(`(?s)//[^\n]*|/\*.*?\*/|"(?:[^"\\\n]|\\\r\n|\\.)*"|'(?:[^'\\\n]|\\\r\n|\\.)*'|[^\s"'/{}\[\],:]+|\S`)

// fromJSON5 rewrites the names, strings and numbers that only JSON5 allows as JSON, which
// hujson can edit. spelling has their original text, by their offset in the result. Invalid
// text stays as it is, so that the parser reports it.
func fromJSON5(text []byte) (standard []byte, spelling map[int][]byte) {
	var tokens [][]int
	for _, span := range json5Token().FindAllIndex(text, -1) {
		if text[span[0]] != '/' {
			tokens = append(tokens, span)
		}
	}
	spelling, copied := map[int][]byte{}, 0
	for i, span := range tokens {
		token, isName := text[span[0]:span[1]], i+1 < len(tokens) && text[tokens[i+1][0]] == ':'
		if value := jsonOf(string(token), isName); value != "" && value != string(token) {
			standard, copied = append(standard, text[copied:span[0]]...), span[1]
			spelling[len(standard)] = token
			standard = append(standard, value...)
		}
	}
	if standard = append(standard, text[copied:]...); !bytes.HasSuffix(standard, []byte("\n")) {
		standard = append(standard, '\n') // hujson needs one after a line comment
	}
	return standard, spelling
}

var (
	json5Name   = lazyPattern(`^(?:[\pL\p{Nl}$_]|\\u[[:xdigit:]]{4})(?:[\pL\p{Nl}\p{Nd}\p{Mn}\p{Mc}\p{Pc}$]|\\u[[:xdigit:]]{4})*$`)
	json5Number = lazyPattern(`^[+-]?(?:0[xX][[:xdigit:]]{1,64}|(?:(?:0|[1-9]\d*)\.?\d*|\.\d+)(?:[eE][+-]?\d+)?|Infinity|NaN)$`)
	json5Escape = lazyPattern(`(?s)\\(?:x[[:xdigit:]]{2}|\r\n|.)|["\x00-\x1f]`)
)

// jsonOf returns the JSON for a token of JSON5, or "" if there is nothing to rewrite.
func jsonOf(token string, isName bool) string {
	switch quote := token[0]; {
	case len(token) > 1 && (quote == '"' || quote == '\''):
		return `"` + json5Escape().ReplaceAllStringFunc(token[1:len(token)-1], jsonEscape) + `"`
	case isName && json5Name().MatchString(token):
		return `"` + token + `"`
	case json.Valid([]byte(token)) || !json5Number().MatchString(token):
		return ""
	}
	if n, ok := new(big.Int).SetString(token, 0); ok {
		return n.String()
	}
	n, _ := strconv.ParseFloat(token, 64)
	if finite, err := json.Marshal(n); err == nil {
		return string(finite)
	}
	return "null"
}

// jsonEscape returns the JSON for a match of json5Escape().
func jsonEscape(match string) string {
	rest, escaped := strings.CutPrefix(match, `\`)
	r, _ := utf8.DecodeRuneInString(rest)
	switch {
	case !escaped:
	case strings.ContainsRune(`"\/bfnrtu`, r):
		return match
	case r == '\n' || r == '\r' || unicode.In(r, unicode.Zl, unicode.Zp): // the string continues on the next line
		return ""
	case r == 'x' && len(rest) == len("x00"):
		return `\u00` + rest[1:]
	case r == 'v':
		r = '\v'
	case r == '0':
		r = 0
	}
	quoted, _ := json.Marshal(string(r))
	return string(quoted[1 : len(quoted)-1])
}

// keepSpelling returns a function that gives the literals of a tree their original text
// again, unless they have been replaced since this call.
func keepSpelling(root *hujson.Value, spelling map[int][]byte) (restore func()) {
	original := map[*byte][]byte{} // an edit moves a literal's node, but not its bytes
	for v := range root.All() {
		if literal, ok := v.Value.(hujson.Literal); ok && spelling[v.StartOffset] != nil {
			original[&literal[0]] = spelling[v.StartOffset]
		}
	}
	return func() {
		for v := range root.All() {
			if literal, ok := v.Value.(hujson.Literal); ok && original[&literal[0]] != nil {
				v.Value = hujson.Literal(original[&literal[0]])
			}
		}
	}
}

// lazyPattern compiles a pattern at its first use, so that other commands do not pay for it.
func lazyPattern(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
