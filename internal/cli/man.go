package cli

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/core/fault"
	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

func newManCmd(a *command.Invocation) *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use:     "man [-o DIR] [COMMAND...|TOPIC]",
		Short:   "Print a manual page, or write them all",
		Example: "  ace man send | man -l -\n  ace man -o man",
	}
	c.Flags().StringVarP(&dir, "output", "o", "", "write all pages to this `DIR`")
	return a.Leaf(c, 0, -1, nil, func(_ context.Context, args []string) error { return runMan(a, c.Root(), args, dir) })
}

func runMan(a *command.Invocation, root *cobra.Command, args []string, dir string) error {
	pages := manPages(a, root)
	if dir != "" {
		return writeFiles(dir, pages)
	}

	name := manPageName(root, args)
	candidates := []string{name, name + ".1", "ace-" + name + ".1"}
	for _, t := range topics() {
		if t.name == strings.TrimPrefix(name, "ace-") {
			candidates = append(candidates, t.manPage)
		}
	}
	for _, file := range candidates {
		if page, ok := pages[file]; ok {
			_, err := a.IO.Out.Write(page)
			return err
		}
	}
	return apperr.SetHint(apperr.Usagef("no manual page %q", name), "name one of the commands or topics that ace help --all lists")
}

// manPageName returns the name of the page that args ask for. A subcommand is described on
// the page of its top-level command.
func manPageName(root *cobra.Command, args []string) string {
	words := strings.Fields(userinput.Word(strings.Join(args, " ")))
	c, rest, err := root.Find(words)
	if err != nil || len(rest) > 0 {
		return strings.Join(words, " ")
	}

	for c.HasParent() && c.Parent() != root {
		c = c.Parent()
	}
	return c.Name()
}

// writeFiles writes world-readable generated files.
func writeFiles(dir string, files map[string][]byte) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fault.Wrap(fault.StorageFailed, err)
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			return fault.Wrap(fault.StorageFailed, err)
		}
	}
	return nil
}

// manPages returns the manual by file name: ace(1), one page for each top-level
// command, and the help topics.
func manPages(a *command.Invocation, root *cobra.Command) map[string][]byte {
	pages := map[string][]byte{"ace.1": rootPage(root)}
	for _, c := range visibleCommands(root) {
		if c.Name() != "help" {
			pages["ace-"+c.Name()+".1"] = commandPage(a, c)
		}
	}
	for _, t := range topics() {
		pages[t.manPage] = topicPage(t, root)
	}
	return pages
}

// newManPage starts the page with the given file name.
func newManPage(file, short string) *bytes.Buffer {
	name, section, _ := strings.Cut(file, ".")
	var b bytes.Buffer
	fmt.Fprintf(&b, ".TH %s %s \"\" ace \"ace manual\"\n.SH NAME\n%s \\- %s\n", strings.ToUpper(name), section, name, roff(lowerFirst(short)))
	return &b
}

func topicPage(t topic, root *cobra.Command) []byte {
	var text strings.Builder
	t.write(&text, root)
	b := newManPage(t.manPage, t.short)
	b.WriteString(".SH DESCRIPTION\n" + verbatim(strings.TrimSpace(text.String())))
	return b.Bytes()
}

func rootPage(root *cobra.Command) []byte {
	b := newManPage("ace.1", root.Short)
	b.WriteString(".SH SYNOPSIS\n.B ace COMMAND [flags]\n.SH DESCRIPTION\n" + paragraphs(description(root)))
	b.WriteString(".SH GETTING STARTED\n" + verbatim(root.Example))
	for _, g := range root.Groups() {
		fmt.Fprintf(b, ".SH %s\n", roff(strings.ToUpper(strings.TrimSuffix(g.Title, ":"))))
		for _, item := range commandItems(root, g.ID) {
			if item.name != "help" {
				fmt.Fprintf(b, ".TP\n.BR ace-%s (1)\n%s\n", roff(item.name), roff(item.text))
			}
		}
	}
	manFlags(b, ".SH OPTIONS", ownFlags(root))
	manFlags(b, ".SH GLOBAL OPTIONS", root.PersistentFlags())
	b.WriteString(".SH SEE ALSO\n" + topicReferences())
	return b.Bytes()
}

// commandPage renders a top-level command and its subcommands.
func commandPage(a *command.Invocation, c *cobra.Command) []byte {
	b := newManPage("ace-"+c.Name()+".1", c.Short)
	subcommands := descendants(c)
	var synopsis []string
	for _, each := range append([]*cobra.Command{c}, subcommands...) {
		if _, isLeaf := a.Answers[each]; isLeaf {
			synopsis = append(synopsis, ".B "+roff(each.UseLine())+"\n")
		}
	}
	b.WriteString(".SH SYNOPSIS\n" + strings.Join(synopsis, ".br\n") + ".SH DESCRIPTION\n")
	manCommand(b, c, ".SH OPTIONS", ".SH EXAMPLES")
	for _, sub := range subcommands {
		fmt.Fprintf(b, ".SH %s\n", roff(strings.ToUpper(sub.CommandPath())))
		manCommand(b, sub, ".SS Options", ".SS Examples")
	}
	b.WriteString(".SH SEE ALSO\n.BR ace (1),\n" + topicReferences())
	return b.Bytes()
}

// descendants returns the visible commands below c, parents first.
func descendants(c *cobra.Command) (all []*cobra.Command) {
	for _, sub := range visibleCommands(c) {
		all = append(append(all, sub), descendants(sub)...)
	}
	return all
}

func topicReferences() string {
	var refs []string
	for _, t := range topics() {
		name, section, _ := strings.Cut(t.manPage, ".")
		refs = append(refs, fmt.Sprintf(".BR %s (%s)", name, section))
	}
	return strings.Join(refs, ",\n") + "\n"
}

// manCommand renders the description, flags and examples of one command.
func manCommand(b *bytes.Buffer, c *cobra.Command, flagsHeading, examplesHeading string) {
	b.WriteString(paragraphs(description(c)))
	manFlags(b, flagsHeading, ownFlags(c))
	if c.Example != "" {
		b.WriteString(examplesHeading + "\n" + verbatim(c.Example))
	}
}

func manFlags(b *bytes.Buffer, heading string, flags *pflag.FlagSet) {
	if flags.HasAvailableFlags() {
		b.WriteString(heading + "\n")
	}
	for _, item := range flagItems(flags) {
		fmt.Fprintf(b, ".TP\n.B %s\n%s\n", roff(item.name), roff(item.text))
	}
}

// paragraphs converts help text to roff. A paragraph with indented lines is a
// list or an example and keeps its layout.
func paragraphs(text string) string {
	list := strings.Split(text, "\n\n")
	for i, paragraph := range list {
		if strings.Contains("\n"+paragraph, "\n  ") {
			list[i] = verbatim(paragraph)
		} else {
			list[i] = roff(paragraph) + "\n"
		}
	}
	return strings.Join(list, ".PP\n")
}

func verbatim(text string) string { return ".nf\n" + roff(text) + "\n.fi\n" }

// roffEscapes keeps roff from replacing characters of commands with typographic
// ones, which would not work in a shell.
var roffEscapes = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "~", `\(ti`, "…", "...")

// roff escapes text, including a dot that would start a request.
func roff(text string) string {
	return strings.ReplaceAll("\n"+roffEscapes.Replace(text), "\n.", "\n\\&.")[1:]
}

func lowerFirst(s string) string {
	if s == "" {
		return s
	}
	return strings.ToLower(s[:1]) + s[1:]
}
