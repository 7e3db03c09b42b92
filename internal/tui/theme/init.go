package theme

import "github.com/charmbracelet/lipgloss"

// Bubbletea's own init asks the terminal for its background unless lipgloss already
// has a value. Every ace command would print that query, and wait 5 seconds on a
// terminal that does not answer. This init runs first, because Go initialises
// packages in the order of their import paths once their imports are ready. The
// package must therefore import nothing that lipgloss does not import itself.
// TestCommandsDoNotQueryTheTerminal in package tuicmd checks the result.
func init() { lipgloss.SetHasDarkBackground(true) }
