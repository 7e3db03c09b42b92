package command

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ace-toolkit/ace/internal/app/apperr"
)

// Leaf makes c run do with between least and most arguments; a negative most means
// no limit. answers has one value of each result type, and is empty for a command
// without JSON output.
func (a *Invocation) Leaf(c *cobra.Command, least, most int, answers []any, do func(ctx context.Context, args []string) error) *cobra.Command {
	c.Args = cobra.ArbitraryArgs // counted below: --json-schema needs none
	c.DisableFlagsInUseLine = true
	a.Answers[c] = answers
	acceptTypedForms(c.Flags())
	acceptTypedForms(c.PersistentFlags())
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
			return apperr.Usagef("%s has no JSON output", a.Options.Command)
		case a.Flags.schema:
			return a.printSchema(answers)
		case len(a.Flags.fields) == 1 && a.Flags.fields[0] == "help":
			return a.printFields(answers)
		}
		if err := a.checkFields(answers); err != nil {
			return err
		}
		switch {
		case len(args) < least:
			return missingArguments(cmd, len(args), least)
		case most >= 0 && len(args) > most:
			return a.extraArguments(cmd, args, most)
		}
		defer a.watchAgent(cmd)()
		return a.Services().NameLockHolder(cmd.Context(), do(cmd.Context(), args))
	}
	return c
}

// Group makes a command that only holds others.
func (a *Invocation) Group(c *cobra.Command, commands ...*cobra.Command) *cobra.Command {
	c.AddCommand(commands...)
	a.AsGroup(c)
	return c
}

// AsGroup makes c fail if no subcommand is given, so that a script does not mistake
// help for success.
func (a *Invocation) AsGroup(c *cobra.Command) {
	c.Args = cobra.ArbitraryArgs
	acceptTypedForms(c.PersistentFlags())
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
		return apperr.SetHint(apperr.Usagef("%s needs a command", cmd.CommandPath()), "one of %s", strings.Join(names, ", "))
	}
}
