package web

import (
	"fmt"
	"html"
	"strings"

	"github.com/ace-toolkit/ace/internal/text/termtext"
)

// This file takes the place of html/template, whose use of reflection keeps the linker from
// removing unused methods and so slows the start of every command.

// markup is HTML from the source code. A constant converts to it implicitly and a string
// variable does not. TestOnlyConstantsAreMarkup forbids an explicit conversion.
type markup string

// fragment is a part of a page in which all text is escaped.
type fragment struct{ html []byte }

// exact is text that must reach the browser unchanged, such as the value of a field.
type exact string

// placeholder stands for an argument of [fragment.add].
const placeholder = "{}"

// add appends format with an argument in each placeholder. A fragment or a markup stays as it
// is. Any other value becomes text. Unless it is [exact], its invisible and bidirectional
// controls are spelled out. A placeholder may be in the content of an element or in a quoted
// attribute; a URL must come from [request.url].
func (f *fragment) add(format markup, args ...any) {
	rest := string(format)
	if strings.Count(rest, placeholder) != len(args) {
		panic("web: wrong number of arguments for " + rest)
	}
	for _, arg := range args {
		var before string
		before, rest, _ = strings.Cut(rest, placeholder)
		f.html = append(f.html, before...)
		switch arg := arg.(type) {
		case fragment:
			f.html = append(f.html, arg.html...)
		case markup:
			f.html = append(f.html, arg...)
		case exact:
			f.html = append(f.html, html.EscapeString(string(arg))...)
		default:
			f.html = append(f.html, html.EscapeString(termtext.Text(fmt.Sprint(arg)))...)
		}
	}
	f.html = append(f.html, rest...)
}

func (f fragment) isEmpty() bool { return len(f.html) == 0 }

// build returns a new fragment; see [fragment.add].
func build(format markup, args ...any) (f fragment) {
	f.add(format, args...)
	return f
}

// when returns m if the condition holds.
func when(condition bool, m markup) markup {
	if condition {
		return m
	}
	return ""
}

// name shows a name that somebody else may have chosen.
func name(text string) fragment { return build(`<bdi class="name">{}</bdi>`, termtext.Line(text)) }

// field appends a row of a description list, unless the value is empty.
func (f *fragment) field(label string, value any) {
	if v := build("{}", value); !v.isEmpty() {
		f.add(`<dt>{}</dt><dd>{}</dd>`, label, v)
	}
}

// warn appends a warning, unless the text is empty.
func (f *fragment) warn(text string) {
	if text != "" {
		f.add(`<p class="warning">{}</p>`, sentence(text))
	}
}
