package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/internal/app/apperr"
	"github.com/ace-toolkit/ace/internal/app/view"
	"github.com/ace-toolkit/ace/internal/cli/command"
	"github.com/ace-toolkit/ace/internal/text/spelling"
	"github.com/ace-toolkit/ace/internal/text/termtext"
	"github.com/ace-toolkit/ace/internal/text/userinput"
)

const helpWidth = command.HelpWidth

func newHelpCmd(a *command.Invocation) *cobra.Command {
	var all bool
	c := &cobra.Command{
		Use:               "help [COMMAND | TOPIC | --all]",
		Short:             "Show help for a command or topic",
		Example:           "  ace help --all\n  ace help contact accept\n  ace help flags",
		ValidArgsFunction: completeHelp,
		Annotations:       map[string]string{command.ToleratesConfig: "true"},
	}
	c.Flags().BoolVar(&all, "all", false, "list every command and help topic")
	return a.Leaf(c, 0, -1, nil, func(_ context.Context, args []string) error {
		switch {
		case !all:
			return runHelp(a, c.Root(), args)
		case len(args) > 0:
			return apperr.SetHint(apperr.Usagef("--all takes no command or topic"), "run ace help --all, or ace help %s", termtext.Line(strings.Join(args, " ")))
		}
		writeOverview(a.IO.Out, c.Root())
		return nil
	})
}

func runHelp(a *command.Invocation, root *cobra.Command, args []string) error {
	var names []string
	for _, t := range topics() {
		if len(args) == 1 && userinput.Word(args[0]) == t.name {
			t.write(a.IO.Out, root)
			return nil
		}
		names = append(names, t.name)
	}
	c, rest, err := root.Find(args)
	if err != nil {
		return apperr.Usagef("%v", err)
	}
	if len(rest) == 0 {
		writeHelp(a, c)
		return nil
	}
	if near := spelling.Nearest(rest[0], names, 2); near != "" && c == root {
		return apperr.SetHint(apperr.Usagef("there is no help topic %q", rest[0]), "did you mean ace help %s?", near)
	}
	return a.UnknownCommand(c, rest[0])
}

// completeHelp offers the subcommands of the words typed so far, and the topics.
func completeHelp(help *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	offers := map[string]string{}
	if c, rest, err := help.Root().Find(args); err == nil && len(rest) == 0 {
		for _, sub := range visibleCommands(c) {
			offers[sub.Name()] = sub.Short
		}
	}
	if len(args) == 0 {
		for _, t := range topics() {
			offers[t.name] = t.short
		}
	}
	var list []string
	for _, name := range slices.Sorted(maps.Keys(offers)) {
		if strings.HasPrefix(name, typed) {
			list = append(list, cobra.CompletionWithDesc(name, offers[name]))
		}
	}
	return list, cobra.ShellCompDirectiveNoFileComp
}

func visibleCommands(c *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(c.Commands()), func(sub *cobra.Command) bool { return sub.Hidden })
}

// writeHelp prints the help page of a command.
func writeHelp(a *command.Invocation, c *cobra.Command) {
	w := a.IO.Out
	fmt.Fprintf(w, "%s\n\nUsage:\n", description(c))
	if _, isLeaf := a.Answers[c]; isLeaf {
		line := view.HangWords("  "+c.CommandPath()+" ", command.UsageWords(c.Use)[1:], helpWidth)
		fmt.Fprintln(w, strings.TrimRight(line, " "))
	}
	if c.HasSubCommands() {
		fmt.Fprintf(w, "  %s COMMAND [flags]\n", c.CommandPath())
	}
	if len(c.Aliases) > 0 {
		fmt.Fprintf(w, "\nAliases:\n  %s\n", c.NameAndAliases())
	}
	if !c.HasParent() {
		writeEveryday(w, a.WholeTree())
		return
	}
	if c.Example != "" {
		fmt.Fprintf(w, "\nExamples:\n%s\n", c.Example)
	}
	writeSection(w, "Commands:", commandItems(c, ""))
	writeSection(w, "Flags:", flagItems(ownFlags(c)))
	fmt.Fprintln(w, "\nFor global flags such as --as, --json and --timeout, see: ace help flags")
}

// writeOverview prints ace help --all, which lists every command and topic.
func writeOverview(w io.Writer, root *cobra.Command) {
	fmt.Fprintf(w, "%s\n\nGetting started:\n%s\n", description(root), root.Example)
	for _, g := range root.Groups() {
		writeSection(w, g.Title, commandItems(root, g.ID))
	}
	var items []helpItem
	for _, t := range topics() {
		items = append(items, helpItem{t.name, t.short})
	}
	writeSection(w, "Help topics:", items)
	writeSection(w, "Flags:", flagItems(ownFlags(root)))
	fmt.Fprintln(w, "\nFor details, run ace COMMAND --help or ace help TOPIC.")
}

// description returns the text that starts a command's help and its part of the manual.
// The line from whenToUse is its second paragraph.
func description(c *cobra.Command) string {
	text := cmp.Or(strings.TrimSpace(c.Long), view.Hang("", c.Short+".", helpWidth))
	if when := whenToUse(c); when != "" {
		return strings.Join(slices.Insert(strings.SplitN(text, "\n\n", 2), 1, when), "\n\n")
	}
	return text
}

// helpItem is one entry of a two-column list in help or in the manual.
type helpItem struct{ name, text string }

func commandItems(c *cobra.Command, group string) (items []helpItem) {
	for _, sub := range visibleCommands(c) {
		if sub.GroupID == group {
			items = append(items, helpItem{sub.Name(), sub.Short})
		}
	}
	return items
}

// ownFlags returns the flags that a command accepts, except the global ones.
func ownFlags(c *cobra.Command) *pflag.FlagSet {
	own := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
	for _, set := range []*pflag.FlagSet{c.LocalFlags(), c.InheritedFlags()} {
		set.VisitAll(func(f *pflag.Flag) {
			if c.Root().PersistentFlags().Lookup(f.Name) != f {
				own.AddFlag(f)
			}
		})
	}
	return own
}

func flagItems(flags *pflag.FlagSet) (items []helpItem) {
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			items = append(items, flagItem(f))
		}
	})
	return items
}

func flagItem(f *pflag.Flag) helpItem {
	name := "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	placeholder, text := pflag.UnquoteUsage(f)
	switch {
	case placeholder == "" || f.Value.Type() == "count":
	case f.NoOptDefVal != "":
		name += "[=" + placeholder + "]"
	default:
		name += " " + placeholder
	}
	if value := strings.Trim(f.DefValue, "[]"); !slices.Contains([]string{"", "0", "0s", "false"}, value) {
		text += " (default " + value + ")"
	}
	return helpItem{name, text}
}

// writeSection prints a titled list, unless it is empty. A long name gets a line
// of its own so that it does not narrow the other entries.
func writeSection(w io.Writer, title string, items []helpItem) {
	if len(items) == 0 {
		return
	}
	const minNameWidth, maxNameWidth = 12, 24
	width := minNameWidth
	for _, item := range items {
		if len(item.name) <= maxNameWidth {
			width = max(width, len(item.name))
		}
	}
	fmt.Fprintf(w, "\n%s\n", title)
	for _, item := range items {
		if len(item.name) > width {
			fmt.Fprintf(w, "  %s\n", item.name)
			item.name = ""
		}
		fmt.Fprintln(w, view.HangWords(fmt.Sprintf("  %-*s  ", width, item.name), strings.Fields(item.text), helpWidth))
	}
}
