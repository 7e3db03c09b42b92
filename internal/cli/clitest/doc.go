// Package clitest runs commands in tests, in a temporary home with a real relay.
package clitest
