// Package relaycmd implements ace relay and its subcommands.
package relaycmd
