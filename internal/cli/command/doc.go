// Package command is the framework of the command packages: global flags, streams,
// prompts, output, signals and exit statuses. An [Invocation] is one run of ace.
package command
