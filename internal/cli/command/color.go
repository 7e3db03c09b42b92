package command

// The values of --color.
const (
	colorAuto   = "auto"
	colorAlways = "always"
	colorNever  = "never"
)

// ink is the SGR parameter string of a terminal text style.
type ink string

const (
	inkError   ink = "1;31" // bold red
	inkWarning ink = "33"   // yellow
	inkHint    ink = "36"   // cyan
	inkHead    ink = "1"    // bold
)

// paint styles text if the stream uses colour. It is never applied to untrusted
// text.
func (a *Invocation) paint(i ink, text string, tty bool) string {
	if !a.Colored(tty) {
		return text
	}
	return "\x1b[" + string(i) + "m" + text + "\x1b[0m"
}

// Colored reports whether a stream uses colour. --color takes precedence over
// NO_COLOR and CLICOLOR_FORCE, which take precedence over terminal detection.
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
