package markup

import (
	"sync"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// Limits on the work that a peer's text can cause. Text beyond one is shown as written.
const (
	maxNesting     = 12      // open quotes, lists and list items
	maxInlineBytes = 8 << 10 // of a paragraph, heading or cell with inline syntax
	maxJSONDepth   = 32
	maxColumns     = 64
)

// newParser leaves out HTML, autolinks, link definitions and underlined headings, which would
// hide text. Tables and strikethrough are implemented here, because importing goldmark's package
// extension adds a millisecond to the start of every ace command.
var newParser = sync.OnceValue(func() parser.Parser {
	inOrder := func(values ...any) (list []util.PrioritizedValue) {
		for i, v := range values {
			list = append(list, util.Prioritized(v, i))
		}
		return list
	}
	return parser.NewParser(
		parser.WithBlockParsers(inOrder(
			except{parser.NewThematicBreakParser(), []string{"* * * *"}}, // a crontab
			except{shallow{parser.NewListParser()}, []string{"* * ", "* */"}},
			parser.NewListItemParser(),
			parser.NewCodeBlockParser(),
			parser.NewATXHeadingParser(),
			except{parser.NewFencedCodeBlockParser(), []string{"~"}}, // a compiler's underline
			except{shallow{parser.NewBlockquoteParser()}, []string{">>", ">=", ">&", ">/"}},
			parser.NewParagraphParser(),
		)...),
		parser.WithInlineParsers(inOrder(
			bounded{parser.NewCodeSpanParser()},
			linkParser{bounded{parser.NewLinkParser()}},
			bounded{emphasisParser{'*'}},
			bounded{emphasisParser{'~'}},
		)...),
		parser.WithParagraphTransformers(inOrder(tableFinder{})...),
	)
})

func parse(source []byte) ast.Node { return newParser().Parse(text.NewReader(source)) }

// shallow opens no block beyond maxNesting.
type shallow struct{ parser.BlockParser }

func (s shallow) Open(parent ast.Node, r text.Reader, pc parser.Context) (ast.Node, parser.State) {
	depth := 0
	for n := parent; n.Parent() != nil; n = n.Parent() {
		depth++
	}
	if depth >= maxNesting {
		return nil, parser.NoChildren
	}
	return s.BlockParser.Open(parent, r, pc)
}

// bounded skips blocks over maxInlineBytes. Some inline syntax takes quadratic time.
type bounded struct{ parser.InlineParser }

func (b bounded) Parse(parent ast.Node, r text.Reader, pc parser.Context) ast.Node {
	if lines := parent.Lines(); lines.At(lines.Len()-1).Stop-lines.At(0).Start > maxInlineBytes {
		return nil
	}
	return b.InlineParser.Parse(parent, r, pc)
}

func (b bounded) CloseBlock(parent ast.Node, r text.Reader, pc parser.Context) {
	if closer, ok := b.InlineParser.(parser.CloseBlocker); ok {
		closer.CloseBlock(parent, r, pc)
	}
}
