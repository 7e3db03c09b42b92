package command

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ace-toolkit/ace/internal/apperr"
	"github.com/ace-toolkit/ace/internal/config"
)

// Leaf completes a command that does something: how many arguments it takes
// (most < 0: any number), what it answers with (one value of each type; none
// for a command whose answer is no JSON) and what it does.
func (a *Invocation) Leaf(c *cobra.Command, least, most int, answers []any, do func(ctx context.Context, args []string) error) *cobra.Command {
	c.Args = cobra.ArbitraryArgs // counted below: --json-schema needs none
	c.DisableFlagsInUseLine = true
	a.Answers[c] = answers
	if most == 0 {
		c.ValidArgsFunction = cobra.NoFileCompletions
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		a.Options.Command = cmd.CommandPath()
		if err := a.prepare(cmd); err != nil {
			return err
		}
		switch {
		case len(answers) == 0 && (a.Flags.JSON || a.Flags.schema):
			return apperr.Usagef("%s does not answer with JSON", a.Options.Command)
		case a.Flags.schema:
			return a.printSchema(answers)
		case len(a.Flags.fields) == 1 && a.Flags.fields[0] == "help":
			return a.printFields(answers)
		}
		if err := a.checkFields(answers); err != nil {
			return err
		}
		if len(args) < least || most >= 0 && len(args) > most {
			return apperr.Hintf(apperr.Usagef("wrong number of arguments: %d", len(args)), "usage: %s", cmd.UseLine())
		}
		return do(cmd.Context(), args)
	}
	return c
}

// Group makes a command that only holds others.
func (a *Invocation) Group(c *cobra.Command, commands ...*cobra.Command) *cobra.Command {
	c.AddCommand(commands...)
	a.AsGroup(c)
	return c
}

// AsGroup makes a command of others fail when none of them is named: a script
// must not take help for success.
func (a *Invocation) AsGroup(c *cobra.Command) {
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(cmd *cobra.Command, args []string) error {
		a.Options.Command = cmd.CommandPath()
		if len(args) > 0 {
			return a.UnknownCommand(cmd, args[0])
		}
		if err := a.prepare(cmd); err != nil {
			return err
		}
		if !cmd.HasParent() && !a.Flags.JSON {
			return cmd.Help()
		}
		var names []string
		for _, sub := range cmd.Commands() {
			if !sub.Hidden {
				names = append(names, sub.Name())
			}
		}
		return apperr.Hintf(apperr.Usagef("%s needs a command", cmd.CommandPath()), "one of %s", strings.Join(names, ", "))
	}
}

// FlagError is the error of options that cobra does not take.
func (a *Invocation) FlagError(cmd *cobra.Command, err error) error {
	a.Options.Command = cmd.CommandPath()
	usage := apperr.Usagef("%s", OptionText(err))
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return usage
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	if near := config.Nearest(unknown.GetSpecifiedName(), names); near != "" {
		return apperr.Hintf(usage, "did you mean --%s?", near)
	}
	return apperr.Hintf(usage, "%s --help lists the options", a.Options.Command)
}

func (a *Invocation) UnknownCommand(parent *cobra.Command, name string) error {
	err := apperr.Usagef("%s has no command %q", parent.CommandPath(), name)
	if !parent.HasParent() {
		parent = a.WholeTree()
	}
	parent.SuggestionsMinimumDistance = 2
	if near := parent.SuggestionsFor(name); len(near) > 0 {
		return apperr.Hintf(err, "did you mean %s %s?", parent.CommandPath(), strings.Join(near, " or "))
	}
	return apperr.Hintf(err, "%s --help lists the commands", parent.CommandPath())
}
