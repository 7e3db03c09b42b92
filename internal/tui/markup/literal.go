package markup

import (
	"slices"
	"strings"

	"github.com/yuin/goldmark/ast"

	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/tui/draw"
	"github.com/ace-toolkit/ace/internal/tui/theme"
)

// This file finds the text that is not Markdown, although it would parse as such.

// isMarkdown reports whether a document has syntax that pasted commands and logs rarely have.
// Lists, quotes, backticks and a single # do not suffice.
func isMarkdown(root ast.Node) (found bool) {
	_ = ast.Walk(root, func(n ast.Node, _ bool) (ast.WalkStatus, error) {
		switch n := n.(type) {
		case *ast.FencedCodeBlock, *table, *ast.Link, *ast.Image:
			found = true
		case *ast.Emphasis:
			found = n.Level != italic
		case *ast.Heading:
			next := n.NextSibling()
			isTitle := n == root.FirstChild() && next != nil && (next.HasBlankPreviousLines() || next.Kind() == ast.KindList)
			found = n.Level > 1 || isTitle
		}

		if found {
			return ast.WalkStop, nil
		}
		return ast.WalkContinue, nil
	})
	return found
}

// isScript reports whether a text starts by naming its interpreter. Its comments are no headings.
func isScript(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), "#!") }

// literal shows every character of a text. It only colours diffs, and what is between backticks.
func literal(sections []section) *draw.Doc {
	var lines []draw.Line
	for _, s := range sections {
		for line := range strings.SplitSeq(s.text, "\n") {
			if s.isDiff {
				lines = append(lines, draw.Text(diffRole(line), expandTabs(line)))
			} else {
				lines = append(lines, colourBackticks(expandTabs(line)))
			}
		}
	}
	return new(draw.Doc).Flow(lines...)
}

func expandTabs(line string) string { return termtext.ExpandTabs(termtext.Text(line)) }

func colourBackticks(text string) (line draw.Line) {
	for {
		before, rest, _ := strings.Cut(text, "`")
		code, after, closed := strings.Cut(rest, "`")
		if !closed {
			return appendText(line, theme.Content, text)
		}

		line = appendText(line, theme.Content, before)
		line = appendText(line, theme.Code, "`"+code+"`")
		text = after
	}
}

// section is a run of whole lines.
type section struct {
	text   string
	isDiff bool
}

// splitDiffs separates the diffs outside code fences from the rest of a text.
func splitDiffs(text string) (sections []section) {
	lines := strings.Split(text, "\n")
	start := 0 // the first line that is in no section yet
	endSection := func(end int, isDiff bool) {
		if end > start {
			sections = append(sections, section{strings.Join(lines[start:end], "\n"), isDiff})
		}
		start = end
	}

	fence := 0  // the length of the open fence
	runEnd := 0 // the end of the last run of lines that could be a diff
	for i, line := range lines {
		if fence == 0 && i >= runEnd {
			runEnd = i
			for runEnd < len(lines) && fitsDiff(lines[runEnd]) {
				runEnd++
			}
			if slices.ContainsFunc(lines[i:runEnd], marksDiff) {
				endSection(i, false)
				endSection(runEnd, true)
			}
		}
		if i >= start {
			fence = fenceAfter(line, fence)
		}
	}

	endSection(len(lines), false)
	return sections
}

func fitsDiff(line string) bool {
	prefixes := []string{"+", "-", " ", "@@ ", `\ `, "diff -", "index "}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(line, prefix) })
}

func marksDiff(line string) bool {
	return strings.HasPrefix(line, "+") || strings.HasPrefix(line, "@@ -")
}

// fenceAfter returns the length of the fence that is open after a line, or 0.
func fenceAfter(line string, open int) int {
	containers := " \t>"
	if open == 0 {
		containers += "-*.0123456789"
	}
	line = strings.TrimLeft(line, containers)
	info := strings.TrimLeft(line, "`")
	length := len(line) - len(info)

	switch {
	case open == 0 && length >= 3 && !strings.Contains(info, "`"):
		return length
	case length >= open && strings.TrimSpace(info) == "":
		return 0
	}
	return open
}
