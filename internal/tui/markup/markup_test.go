package markup

import (
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/ace-toolkit/ace/internal/testing/testsize"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

func screen(text string, width, pan int) string {
	lines, _ := Render(text).Doc.Layout(width)
	var rows []string
	for _, l := range lines {
		rows = append(rows, strings.TrimRight(l.Pan(pan, width).String(), " "))
	}
	return strings.Join(rows, "\n")
}

func TestRender(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"line breaks":       {"one\r\ntwo\n\nthree", "one\ntwo\n\nthree"},
		"inline":            {"# A *b*\n**c** `d*e*` ~~f~~ ~5 to ~10", "# A *b*\n\nc d*e* f ~5 to ~10"},
		"bold":              {"**a:** (**b**), **`c`**. **語**です", "a: (b), c. 語です"},
		"fenced diff":       {"```\n- a\n+ b\n```", "│ - a\n│ + b"},
		"hanging indent":    {"- aaaa bbbb cccc dddd eeee **ffff gggg** hhhh\n  - b", "• aaaa bbbb cccc dddd eeee ffff\n  gggg hhhh\n  • b"},
		"written numbers":   {"2. a\n5. b\n\n**x**\n\n1. c\n1. d", "2. a\n5. b\n\nx\n\n1. c\n1. d"},
		"quote":             {"> **a**\n> b", "▎ a\n▎ b"},
		"link target":       {"[https://a.example](b.example)", "https://a.example (b.example)"},
		"image":             {`![x](b.png "t")`, `Image: x (b.png "t")`},
		"nothing is hidden": {"<!-- a -->\n\n[b]: c", "<!-- a -->\n\n[b]: c"},
		"table":             {"Intro\n| a | 語 |\n|---|--:|\n| `x\\|y` | 1 | extra\n|", "Intro\n\na   │ 語\n────┼───\nx|y │  1 │ extra\n"},
		"no table":          {"a | b\n- | - | -", "a | b\n- | - | -"},
		"code":              {"```go\nif a {\n\treturn \"" + strings.Repeat("x", 30) + "\"\n```", "╭ go\n│ if a {\n│     return \"xxxxxxxxxxxxxxxxxxx›"},
		"JSON":              {` {"a":[1.10],"a":"*b*"}`, "{\n  \"a\": [\n    1.10\n  ],\n  \"a\": \"*b*\"\n}"},
		"JSON in a fence":   {"```\n{\"a\":1}\n```", "│ {\n│   \"a\": 1\n│ }"},
	} {
		if got := screen(c.text, 34, 0); got != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, c.want)
		}
	}
}

func TestPastedTextKeepsEveryCharacter(t *testing.T) {
	for _, text := range []string{
		"rm build/*/tmp/*.o",
		"ls *test* **/tmp/** src/**/a/**/b *.go *.md",
		"2*3*4 + 2**3**4 = a * b * c",
		"pkg/__init__.py __main__ _private_ f(*args, **kwargs)",
		`\\host\share\_a C:\*.txt grep 'a\.b\|c' &lt; &#27;`,
		"handlers[0](a.b) [a-z](x|y) vector<std::string> <a@b.example>",
		"- debug = true\n+ debug = false",
		"--- a/x.md\n+++ b/x.md\n@@ -1,2 +1,2 @@\n ## Title\n-   **a**\n+   **b**",
		"make \\\n  all",
		"Traceback:\n  File \"a.py\"\n    f(x)\n   ~~~^^^",
		"  indented\n      log",
		">>> 1 + 1",
		"* * * * * backup",
		"Total\n=====",
	} {
		if got := screen(text, 80, 0); got != text || Render(text).Hides || Preview(text) != text {
			t.Errorf("%q is shown as %q, with the preview %q", text, got, Preview(text))
		}

		report := "**Result**\n\n" + text
		if got := screen(report, 80, 0); got != "Result\n\n"+text || !Render(report).Hides {
			t.Errorf("%q is shown as %q", report, got)
		}
	}

	const script = "# clean up\nkill `cat pid`\n> log\n---\n- 5"
	for _, text := range []string{script, "#!/bin/sh\n## Stop ##\n" + script} {
		if got := screen(text, 80, 0); got != text || Preview(text) != text {
			t.Errorf("the script is shown as %q, with the preview %q", got, Preview(text))
		}
	}
}

func TestOnlyWideBlocksScrollSideways(t *testing.T) {
	got := screen("**text**\n\n    short\n\nand\n\n    0123456789abcdef\n    0123456", 12, 99)
	if want := "text\n\n│ short\n\nand\n\n│ ‹789abcdef\n│ ‹"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestParts(t *testing.T) {
	r := Render("[a](https://a.example/?x=1&amp;y) <https://b.example> (https://c.example/a_b_c).\n```sh\nls\n\tpwd\n```")
	if want := []string{"https://a.example/?x=1&y", "https://b.example", "https://c.example/a_b_c"}; !slices.Equal(r.Links, want) {
		t.Errorf("links %q", r.Links)
	}
	if !slices.Equal(r.Code, []CodeBlock{{"sh", "ls\n\tpwd"}}) {
		t.Errorf("code %q", r.Code)
	}
}

// costly are texts that make a Markdown parser or a table layout work hard.
func costly(size int) map[string]string {
	texts := map[string]string{
		"deep JSON": strings.Repeat("[", size/2) + strings.Repeat("]", size/2),
		"wide cell": strings.Repeat("x", size/2) + "|a\n-|-\n" + strings.Repeat("a|b\n", size/8),
	}
	for _, unit := range []string{">", "- ", "1. ", "[a](", "[", "*a ", "*a_ ", "`a``", "<a:", "|", "|-|\n", "a|b\n-|-|-\n", "&", "\n", "word ", "+\na\n", "-\n", `["`} {
		texts["report of "+unit] = "## a\n" + strings.Repeat(unit, size/len(unit))
		texts[unit] = strings.Repeat(unit, size/len(unit))
		texts["paragraphs of "+unit] = strings.Repeat(strings.Repeat(unit, 8000/len(unit))+"\n\n", size/8000)
	}
	return texts
}

func TestOutputIsProportionalToInput(t *testing.T) {
	const size = 16 << 10
	for name, text := range costly(size) {
		lines, _ := Render(text).Doc.Layout(80)
		if n := draw.Join(lines...).Width(); n > 50*size {
			t.Errorf("%q: %d cells from %d bytes", name, n, size)
		}
	}
}

func BenchmarkCostlyText(b *testing.B) {
	for name, text := range costly(testsize.Bench(256<<10, 4<<10)) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				Render(text).Doc.Layout(80)
			}
		})
	}
}

// FuzzRender checks that no text leaves its bar, uses a role of the interface's
// messages or contains a control character.
func FuzzRender(f *testing.F) {
	for _, seed := range []string{
		"# \x1b[2J\n&#27;&#x9b;&#10;&#x202e; [a](\x1b]8;;x\a)", "|a|\n|-|\n|\x1b|\n", "- > 1. ```\x07\n\t\r", "a\n|-\n---",
		`{"a":"\u001b` + "\u202e\"}", "**e**\u0301*\u0301*", "> |a|b|\n> |-|-|\n\t|",
	} {
		f.Add(seed, uint8(20))
	}
	f.Fuzz(func(t *testing.T, text string, width uint8) {
		lines, _ := new(draw.Doc).Quote(theme.Plain, Render(text).Doc).Layout(4 + int(width))
		for _, l := range lines {
			l = l.Pan(3, 4+int(width))
			if !l.Quoted() || strings.ContainsFunc(l.String(), func(r rune) bool { return unicode.IsControl(r) || r == 0x202e }) {
				t.Fatalf("line %q", l)
			}
			for _, role := range []theme.Role{theme.Peer, theme.Title, theme.Good, theme.Warn, theme.Bad, theme.Badge, theme.Cursor} {
				if _, found := l.Find(role); found {
					t.Fatalf("line %q has role %d", l, role)
				}
			}
		}
	})
}
