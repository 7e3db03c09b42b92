package command

// The values of --color.
const (
	colorAuto   = "auto"
	colorAlways = "always"
	colorNever  = "never"
)

// ink is a way to write text: a select graphic rendition of a terminal.
type ink string

const (
	inkError   ink = "1;31" // bold red
	inkWarning ink = "33"   // yellow
	inkHint    ink = "36"   // cyan
	inkHead    ink = "1"    // bold
)

// paint writes text in ink on a stream that has colour. It is for words of this
// program alone: what others wrote has no ink.
func (a *Invocation) paint(i ink, text string, tty bool) string {
	if !a.Colored(tty) {
		return text
	}
	return "\x1b[" + string(i) + "m" + text + "\x1b[0m"
}

// Colored reports whether a stream has colour. What was asked of this program wins
// over what was asked of all (no-color.org, bixense.com/clicolors), and that over
// what the stream is.
func (a *Invocation) Colored(tty bool) bool {
	force := a.IO.Env("CLICOLOR_FORCE")
	switch choice := a.Flags.color; {
	case choice == colorAlways:
		return true
	case choice == colorNever, a.IO.Env("NO_COLOR") != "":
		return false
	case force != "" && force != "0":
		return true
	}
	return tty && a.IO.Env("TERM") != "dumb"
}
